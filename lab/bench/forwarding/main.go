// Command forwarding counts the instructions that a director needs for a packet, beside keepalived. run.sh uses its three commands:
//
//	forwarding wire SUBJECT PLAN  in the guest: the cable of the measured host, and its clients
//	forwarding serve              in the guest: a server for the health checks
//	forwarding report LOG...      prints the ratios in the output of the guests, and fails if one misses its target
package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "forwarding:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 {
		args = []string{""}
	}
	switch args[0] {
	case "wire":
		return runCable(slices.Contains(args, "gro"), slices.Contains(args, "shortcut"))
	case "serve":
		empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		return (&http.Server{Addr: ":80", Handler: empty, ReadHeaderTimeout: time.Minute}).ListenAndServe()
	case "report":
		return reportFiles(os.Stdout, args[1:])
	}
	return errors.New("expected the command wire, serve or report; make bench-forwarding runs them")
}
