// Command drover-distributor forwards each request or connection to the pool of real servers that its route selects.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/distributor/server"
	"github.com/drover-lb/drover/distributor/server/configcheck"
	"github.com/drover-lb/drover/distributor/server/grant"
	"github.com/drover-lb/drover/distributor/server/upgrade"
	"github.com/drover-lb/drover/internal/cmdline/manpage"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
)

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := daemon.Command{
		Name:  "drover-distributor",
		Usage: "route requests to pools of real servers",
		Description: "Reads the beginning of each request or connection, and forwards it to the pool of real servers of the first route that\n" +
			"matches. It runs behind directors, as a real server of an ordinary service, or standalone. On SIGUSR2, a new process takes\n" +
			"over the listeners, and this one keeps its connections until they end.",
		File:       "/etc/drover/distributor.yaml",
		FileUsage:  "read the configuration from `FILE`; it is reloaded when it changes, and on SIGHUP",
		CheckUsage: "validate the configuration and exit with 0 or 2",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "grant", Usage: "as root, let `USER` write the socket, the access log and the cluster key of the configuration, and exit"},
			&cli.BoolFlag{Name: upgrade.Flag, Hidden: true},
		},
		Manual: manpage.Daemon{
			Files: [][2]string{
				{"/etc/drover/distributor.yaml", "the configuration; distributor.yaml in the documentation directory describes every key and its limits"},
			},
			SeeAlso: "\\fBdrover\\fR(1), \\fBdrover\\-director\\fR(8), \\fBdrover\\-realserver\\fR(8)",
		},
		Check: configcheck.Checker{Stored: server.CheckStored}.Check,
		Serve: func(ctx context.Context, c *cli.Context, p *daemon.Process) error { return serve(ctx, c, p, args) },
	}
	return c.Run(args, stdout, stderr)
}

func serve(ctx context.Context, c *cli.Context, p *daemon.Process, args []string) (err error) {
	if user := c.String("grant"); user != "" {
		return grant.To(user, p.Config)
	}
	process.Garbage{Bytes: 16 << 20, Percent: 100}.Allow()
	requests := make(chan os.Signal, 1)
	signal.Notify(requests, syscall.SIGUSR2)
	defer signal.Stop(requests)
	u := server.Upgrades{Requests: requests, Next: upgrade.CommandOf(args)}
	if c.Bool(upgrade.Flag) {
		if u.Previous, err = upgrade.Attach(ctx); err != nil {
			return err
		}
	}
	err = server.Run(ctx, p, u)
	if err != nil && u.Previous != nil {
		u.Previous.Fail(err)
	}
	return err
}
