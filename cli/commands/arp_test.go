package commands

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
)

// runArp runs drover arp and returns what it printed and its exit status.
func runArp(args ...string) (out string, status int, err error) {
	var b bytes.Buffer
	app := &cli.App{
		Name:           "drover",
		Writer:         &b,
		ErrWriter:      &b,
		Commands:       []*cli.Command{arpCommand()},
		ExitErrHandler: func(*cli.Context, error) {},
	}
	err = app.RunContext(context.Background(), cmdline.Arrange(app, append([]string{"drover", "arp"}, args...)))
	var ec cli.ExitCoder
	switch {
	case errors.As(err, &ec):
		status = ec.ExitCode()
	case err != nil:
		status = 1
	}
	return b.String(), status, err
}

// Tests in network namespaces start the test binary as drover arp.
func init() {
	if os.Getenv("DROVER_TEST_ARP") == "" {
		return
	}
	out, status, err := runArp(os.Args[1:]...)
	os.Stdout.WriteString(out)
	if err != nil && err.Error() != "" {
		os.Stdout.WriteString("drover: " + err.Error() + "\n")
	}
	os.Exit(status)
}

func TestArpUsage(t *testing.T) {
	const help = " (drover arp --help explains the options)"
	for args, want := range map[string]string{
		"":                                   "arp: expected one VIP, found 0 arguments" + help,
		"10.0.0.1 10.0.0.2":                  "arp: expected one VIP, found 2 arguments" + help,
		"10.0.0.256":                         `arp: "10.0.0.256" is not an IPv4 or IPv6 address` + help,
		"fe80::1%eth0":                       `arp: "fe80::1%eth0" is not an IPv4 or IPv6 address` + help,
		"--frobnicate 10.0.0.1":              "arp: flag provided but not defined: -frobnicate" + help,
		"--count -1 10.0.0.1":                "arp: --count -1 is out of range: 0 to 10000" + help,
		"--wait 1ms 10.0.0.1":                "arp: --wait 1ms is out of range: 10ms to 1h0m0s" + help,
		"-o yaml 10.0.0.1":                   `arp: --output "yaml" is not one of: table, json` + help,
		"10.0.0.1 --frobnicate":              "arp: flag provided but not defined: -frobnicate" + help,
		"10.0.0.1 -- -o yaml":                "arp: expected one VIP, found 3 arguments" + help,
		"10.0.0.1 -c 3 10.0.0.2":             "arp: expected one VIP, found 2 arguments" + help,
		"10.0.0.1 --hosts web1 -i eth0":      `arp: --hosts: "web1" is neither an address nor a prefix` + help,
		"-w 1s 10.0.0.1 -w 2h":               "arp: --wait 2h0m0s is out of range: 10ms to 1h0m0s" + help,
		"10.0.0.1 -o yaml":                   `arp: --output "yaml" is not one of: table, json` + help,
		"--hosts web1 10.0.0.1":              `arp: --hosts: "web1" is neither an address nor a prefix` + help,
		"--hosts 10.0.0.9,10.0.0.0 x":        `arp: "x" is not an IPv4 or IPv6 address` + help,
		"--hosts 10.0.0.0/16 10.0.0.1":       "arp: --hosts names more than 1024 addresses" + help,
		"--hosts fd00::/64 10.0.0.1 -i eth0": "arp: --hosts names more than 1024 addresses" + help,
	} {
		out, status, err := runArp(strings.Fields(args)...)
		if status != 2 || err == nil || err.Error() != want {
			t.Errorf("%s: status %d\ngot  %v\nwant %s", args, status, err, want)
		}
		if out != "" {
			t.Errorf("%s: printed %q", args, out)
		}
	}
}
