// Command drover-director manages the IPVS table and the virtual IPs of a director in an LVS cluster with direct
// routing, as its configuration file specifies.
package main

import (
	"context"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/controller/server"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/internal/cmdline/manpage"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/leftover"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Exit statuses.
const (
	exitOK     = daemon.ExitOK
	exitFailed = daemon.ExitFailed
	exitUsage  = daemon.ExitUsage
)

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	var checker configcheck.Checker
	c := daemon.Command{
		Name:  "drover-director",
		Usage: "manage the IPVS table and the virtual IPs of a director",
		Description: "Programs the kernel's IPVS table from its configuration, adds the virtual IPs to their interfaces with a limited lifetime\n" +
			"that it renews, and reverts the changes of other programs. It may be killed at any time: the next start continues from the\n" +
			"state of the kernel. In a cluster, the directors elect the active one for each group of virtual IPs.",
		File:       "/etc/drover/director.yaml",
		FileUsage:  "read the configuration from `FILE`; it is reloaded when it changes, and on SIGHUP",
		CheckUsage: "validate the configuration, report what this host lacks for it, and exit with status 0 or 2",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "state-dir", Value: "/run/drover", Usage: "runtime state `DIR`, one for each network namespace; it need not survive a reboot"},
			&cli.StringFlag{Name: "data-dir", Value: "/var/lib/drover", Destination: &checker.DataDir,
				Usage: "persistent state `DIR`: the replicated specification and its history"},
			&cli.BoolFlag{Name: leftover.RemoveFiltersFlag,
				Usage: "remove the fence and the other BPF filters that a killed director has left, and exit"},
			&cli.BoolFlag{Name: api.TryTakeoverFlag, Hidden: true, Usage: "run the checks for drover plan --takeover, and exit"},
		},
		Manual: manpage.Daemon{
			Files: [][2]string{
				{"/etc/drover/director.yaml", "the configuration; director.yaml next to the README documents every key with its allowed range"},
				{"/run/drover", "runtime state for the next start, and the socket director.sock for drover(1)"},
				{"/var/lib/drover", "the specification of a cluster and its history"},
			},
			SeeAlso: "\\fBdrover\\fR(1), \\fBdrover\\-realserver\\fR(8), \\fBipvsadm\\fR(8)",
		},
		Check: checker.Check,
		Serve: serve,
	}
	return c.Run(args, stdout, stderr)
}

func serve(ctx context.Context, c *cli.Context, p *daemon.Process) error {
	if c.Bool(leftover.RemoveFiltersFlag) {
		return leftover.RemoveFilters(c, c.String("state-dir"), "director",
			tcfilter.FenceIngress, tcfilter.FenceEgress, tcfilter.ChecksIngress, tcfilter.ChecksEgress, tcfilter.Ports,
			tcfilter.ShortcutIngress, tcfilter.ShortcutEgress, tcfilter.OwnSources, tcfilter.Clients, tcfilter.ClosedPorts, tcfilter.Flood)
	}
	if c.Bool(api.TryTakeoverFlag) {
		return server.TryTakeover(ctx, p.Config, os.Stdin, c.App.Writer)
	}
	return server.Run(ctx, server.Options{Process: p, StateDir: c.String("state-dir"), DataDir: c.String("data-dir")})
}
