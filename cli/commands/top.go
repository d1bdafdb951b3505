package commands

import (
	"os"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/top"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

const minInterval, maxInterval = 100 * time.Millisecond, time.Hour

func topCommand() *cli.Command {
	return &cli.Command{
		Name: "top", Usage: "show live traffic: connections, packets, bytes and requests per second",
		UsageText: "drover top [--interval TIME] [-n COUNT] [--sort COLUMN] [--director ADDRESS] [NAME...]\n" +
			"drover top --clients [-o FORMAT] [--director ADDRESS] [NAME...]",
		Description: "NAME selects services and real servers whose name or address contains it. Keys: q quits; n, c, p, b, r and a sort by name, connections, packets, " +
			"bytes, requests and active connections; s hides the real servers; arrows, PgUp and PgDn scroll.\n\n" +
			"Rates are totals of all directors, averaged over about 4 seconds. The pools of the distributors follow the services. With --director " +
			distconf.DefaultSocket + ", or on a host that has only a distributor, it shows the distributor's listeners, routes and pools.",
		Flags: []cli.Flag{cmdline.DirectorFlag,
			&cli.DurationFlag{Name: "interval", Aliases: []string{"i"}, Value: time.Second, Usage: "take a sample every `TIME`, 100ms to 1h"},
			&cli.IntFlag{Name: "count", Aliases: []string{"n"}, Usage: "print `COUNT` samples and exit; works without a terminal"},
			&cli.StringFlag{Name: "sort", Value: "name", Usage: "sort by `COLUMN`: name, connections, packets, bytes, requests, active"},
			&cli.BoolFlag{Name: "clients", Usage: "print the busiest addresses and networks of each service once, with their half-open share"},
			output.OutputFlag,
		},
		Action: topAction,
	}
}

// topAddress returns the address to query. Unless the user chose one, that is the distributor's socket on a host without a director.
func topAddress(address string, chosen bool) string {
	if chosen {
		return address
	}
	for _, socket := range []string{address, distconf.DefaultSocket} {
		if _, err := os.Stat(socket); err == nil {
			return socket
		}
	}
	return address
}

func topAction(c *cli.Context) error {
	if c.Bool("clients") {
		return connect.WithDirector(c, topClientsAction)
	}
	if c.IsSet("output") {
		return cmdline.UsageErrorf(c, "--output needs --clients; drover service list -o json has the rates")
	}
	interval, count := c.Duration("interval"), c.Int("count")
	if interval < minInterval || interval > maxInterval {
		return cmdline.UsageErrorf(c, "--interval (%s) must be between %s and %s", interval, minInterval, maxInterval)
	}
	if count < 0 {
		return cmdline.UsageErrorf(c, "--count (%d) must be at least 1", count)
	}
	s := top.NewScreen(c.String("sort"), c.Args().Slice())
	if s == nil {
		return cmdline.UsageErrorf(c, "--sort (%q) must be one of: name, connections, packets, bytes, requests, active", c.String("sort"))
	}
	d, err := connect.To(c, topAddress(c.String("director"), c.IsSet("director")))
	if err != nil {
		return err
	}
	if count > 0 {
		return top.Print(c, d, s, interval, count)
	}
	in, ok := c.App.Reader.(*os.File)
	out := output.File(c.App.Writer)
	if !ok || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) {
		return cli.Exit("top: not a terminal: try drover top -n 1", 2)
	}
	s.Paint = output.PaintFor(c)
	return top.Run(c.Context, d, s, interval, in, out)
}
