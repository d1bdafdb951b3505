// Command drover-realserver binds the virtual IPs to a real server in an LVS cluster with direct routing or tunnels, and
// suppresses ARP for them.
package main

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline/manpage"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/leftover"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/realserver/agent"
	"github.com/drover-lb/drover/realserver/agent/configcheck"
	"github.com/drover-lb/drover/realserver/splice"
)

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := daemon.Command{
		Name:  "drover-realserver",
		Usage: "manage the virtual IPs of a real server, without ARP",
		Description: "Binds the virtual IPs to a local interface, with ARP and neighbour discovery suppressed for them, verifies that this host\n" +
			"does not respond for them, and is then ready. It reverts changes by other programs, and restores the original settings when it stops. In a\n" +
			"cluster, it receives the virtual IPs of its pool from the directors, reports its state to them, and votes in the election.",
		File:       "/etc/drover/realserver.yaml",
		FileUsage:  "read the configuration from `FILE`; it is reloaded when it changes, and on SIGHUP",
		CheckUsage: "validate the configuration, report what this host lacks for it, and exit with status 0 or 2",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "state", Value: "/run/drover/realserver.json", Usage: "runtime state `FILE`, with sysctl.json next to it: the original settings, restored when the agent stops; one for each network namespace"},
			&cli.StringFlag{Name: "data-dir", Value: "/var/lib/drover",
				Usage: "persistent state `DIR`: the VIPs of the pools, and the leases that a voter has granted"},
			&cli.BoolFlag{Name: leftover.RemoveFiltersFlag,
				Usage: "remove the BPF filters of tunnels and spliced connections that an agent has left, and exit"},
		},
		Manual: manpage.Daemon{
			Files: [][2]string{
				{"/etc/drover/realserver.yaml", "the configuration; realserver.yaml next to the README documents every key with its allowed range"},
				{"/run/drover", "the original settings of this host, and on a voter the socket realserver.sock for drover restart"},
				{"/var/lib/drover", "the VIPs of the pools; on a voter also its granted leases, the acknowledged version, and the voters in force"},
			},
			SeeAlso: "\\fBdrover\\fR(1), \\fBdrover\\-director\\fR(8)",
		},
		Check: configcheck.Check,
		Serve: serve,
	}
	return c.Run(args, stdout, stderr)
}

func serve(ctx context.Context, c *cli.Context, p *daemon.Process) error {
	if c.Bool(leftover.RemoveFiltersFlag) {
		filters := append([]tcfilter.Filter{tcfilter.TunnelVIPs, tcfilter.TunnelMSS}, splice.Filters...)
		if err := leftover.RemoveFilters(c, filepath.Dir(c.String("state")), "realserver", filters...); err != nil {
			return err
		}
		return splice.Unpin()
	}
	return agent.Run(ctx, agent.Options{Process: p, State: c.String("state"), DataDir: c.String("data-dir")})
}
