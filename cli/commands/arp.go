package commands

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cli/arpclaims"
	"github.com/drover-lb/drover/internal/cmdline"
)

const (
	arpWait    = time.Second            // default of --wait
	arpMaxWait = time.Hour              // maximum of --wait
	arpLinger  = 500 * time.Millisecond // after the last of --count requests
	arpMaxAsk  = 10000                  // maximum of --count
)

func arpCommand() *cli.Command {
	return &cli.Command{
		Name:      "arp",
		Usage:     "show which hosts answer ARP requests for a VIP",
		ArgsUsage: "VIP",
		Description: "Prints each MAC address that answers, with the other known addresses of that host. For an IPv6 VIP it uses neighbour solicitations. Needs " +
			"root.\n\nExit status: 0 if exactly one host answers, which should be the active director; 1 if none or several do.",
		UseShortOptionHandling: true,
		HideHelpCommand:        true,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "interface", Aliases: []string{"i"}, Usage: "send requests on `IFACE` (default: the interface of the route to VIP)"},
			&cli.IntFlag{Name: "count", Aliases: []string{"c"}, Usage: "send `N` requests, 200ms apart (default: until the end of --wait)"},
			&cli.DurationFlag{Name: "wait", Aliases: []string{"w"}, Value: arpWait, Usage: "wait `TIME` for replies (default: 1s, or with --count until 500ms after the last request)"},
			&cli.StringSliceFlag{Name: "hosts", Usage: "comma-separated `LIST` of addresses and networks to search for the hosts that answer"},
			cmdline.NewFormatFlag("table", "json"),
		},
		OnUsageError: func(c *cli.Context, err error, _ bool) error {
			return arpUsage("%v", cmdline.TimeError(c.Command.Flags, err))
		},
		Action: arpAction,
	}
}

// arpUsage returns an error for an invalid command line, with exit status 2.
func arpUsage(format string, args ...any) error {
	return cli.Exit("arp: "+fmt.Sprintf(format, args...)+" (drover arp --help explains the options)", 2)
}

func arpAction(c *cli.Context) error {
	args := c.Args().Slice()
	if len(args) != 1 {
		return arpUsage("expected one VIP, found %d arguments", len(args))
	}
	vip, err := netip.ParseAddr(args[0])
	if err != nil || vip.Zone() != "" {
		return arpUsage("%q is not an IPv4 or IPv6 address", args[0])
	}
	vip = vip.Unmap()
	hosts, err := arpclaims.ParseHosts(c.StringSlice("hosts"))
	if err != nil {
		return arpUsage("%v", err)
	}
	count, wait, format := c.Int("count"), c.Duration("wait"), c.String("output")
	switch {
	case count < 0 || count > arpMaxAsk:
		return arpUsage("--count %d is out of range: 0 to %d", count, arpMaxAsk)
	case wait < 10*time.Millisecond || wait > arpMaxWait:
		return arpUsage("--wait %s is out of range: 10ms to %s", wait, arpMaxWait)
	case format != "table" && format != "json":
		return arpUsage("--output %q is not one of: table, json", format)
	}
	if count > 0 && !c.IsSet("wait") {
		wait = time.Duration(count-1)*arp.DefaultInterval + arpLinger
	}
	report, err := arpclaims.Find(c.Context, vip, c.String("interface"), arp.Prober{Count: count}, wait, hosts)
	if err != nil {
		return fmt.Errorf("arp: %w", err)
	}
	if format == "json" {
		err = report.WriteJSON(c.App.Writer)
	} else {
		err = report.WriteTable(c.App.Writer)
	}
	if err != nil {
		return err
	}
	if len(report.Claimants) != 1 {
		return cli.Exit("", 1)
	}
	return nil
}
