// Command idle counts the instructions, wake-ups and memory of the daemons, beside keepalived. run.sh uses its commands:
//
//	idle watch SUBJECT NAME SECONDS ROLE=PID...  in the guest: measures daemons with their children; commas join the PIDs of a role
//	idle run SUBJECT NAME PID COMMAND...         in the guest: measures a command, and the daemon PID meanwhile; 0 for none
//	idle serve                                   in the guest: a server for the health checks
//	idle report LOG...                           prints the results in the output of the guests, and fails if one exceeds its limit
package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "idle:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	is := func(command string, arguments int) bool { return len(args) > arguments && args[0] == command }
	switch {
	case is("watch", 4):
		return watchDaemons(printer{os.Stdout, args[1], args[2]}, args[3], args[4:])
	case is("run", 4):
		return runCommand(printer{os.Stdout, args[1], args[2]}, args[3], args[4:])
	case is("serve", 0):
		empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		return (&http.Server{Addr: ":80", Handler: empty, ReadHeaderTimeout: time.Minute}).ListenAndServe()
	case is("report", 1):
		return reportFiles(os.Stdout, args[1:])
	}
	return errors.New("expected the command watch, run, serve or report with its arguments; make bench-idle runs them")
}
