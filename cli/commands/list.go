package commands

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/controller/shortcut/counters"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/ipvs/ipvsadm"
)

// listTimeout limits the wait for a reply from the kernel.
const listTimeout = 10 * time.Second

// listed are the alternative listings, by the flag that selects them.
var listed = []struct {
	flag string
	view ipvsadm.View
}{
	{"stats", ipvsadm.Stats},
	{"rate", ipvsadm.Rate},
	{"thresholds", ipvsadm.Thresholds},
	{"persistent-conn", ipvsadm.PersistentConn},
	{"tun-info", ipvsadm.TunnelInfo},
	{"connections", 0},
	{"timeout", 0},
	{"daemon", 0},
}

func listCommand() *cli.Command {
	return &cli.Command{
		Name:                   "list",
		Aliases:                []string{"ls"},
		Usage:                  "list the kernel's IPVS table, like ipvsadm -Ln",
		Description:            "Prints the same as ipvsadm, always with numeric addresses and ports. Needs root (CAP_NET_ADMIN). drover service list also shows names, states and problems.",
		UseShortOptionHandling: true,
		HideHelpCommand:        true,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "stats", Usage: "connections, packets and bytes since a service was added or its counters were reset"},
			&cli.BoolFlag{Name: "rate", Usage: "connections, packets and bytes per second, averaged over some seconds"},
			&cli.BoolFlag{Name: "thresholds", Usage: "connection limits: at the upper one a server gets no new connections, below the lower one it does again"},
			&cli.BoolFlag{Name: "persistent-conn", Usage: "persistence templates of each server; with -c, the data of the persistence engine"},
			&cli.BoolFlag{Name: "tun-info", Usage: "tunnel type of each server"},
			&cli.BoolFlag{Name: "connections", Aliases: []string{"connection", "c"}, Usage: "list the connections instead, and the persistence templates"},
			&cli.BoolFlag{Name: "timeout", Usage: "show the timeouts of connections instead"},
			&cli.BoolFlag{Name: "daemon", Usage: "show the connection sync daemons instead"},
			&cli.BoolFlag{Name: "exact", Usage: "exact numbers instead of K, M, G and T (powers of 1000)"},
			&cli.BoolFlag{Name: "nosort", Usage: "keep the kernel's order"},
			&cli.BoolFlag{Name: "numeric", Aliases: []string{"n"}, Usage: "ignored: the output is always numeric"},
			cmdline.NewFormatFlag("table", "json"),
			&cli.BoolFlag{Name: "cluster", Usage: "the same as drover service list"},
			&cli.StringFlag{Name: "director", EnvVars: cmdline.DirectorFlag.EnvVars, Usage: "with --cluster: ask the director at `ADDRESS`"},
		},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return listUsage(err.Error()) },
		Action: func(c *cli.Context) error {
			if c.Bool("cluster") {
				return listCluster(c)
			}
			if err := checkList(c); err != nil {
				return err
			}
			// The process is short-lived and uses little memory: with the first garbage collection at 40 MiB there is usually none, and one takes a
			// fifth of the run time.
			debug.SetGCPercent(1000)
			// Each call of the client has a timeout; the whole command takes as long as the reader of a pipe.
			ctx := c.Context
			client, err := ipvs.Dial(ctx, ipvs.Config{Timeout: listTimeout})
			if err != nil {
				return err
			}
			defer client.Close()
			return list(ctx, c, client)
		},
	}
}

// listCluster is drover service list under the name that users try first.
func listCluster(c *cli.Context) error {
	for _, l := range listed {
		if c.Bool(l.flag) {
			return listUsage("--" + l.flag + " and --cluster exclude each other")
		}
	}
	format := c.String("output")
	switch format {
	case "table":
		format = "text"
	case "text", output.AsWide, output.AsName, output.AsJSON, output.AsYAML:
	default:
		return listUsage(fmt.Sprintf("output (%q) must be text, wide, name, json or yaml with --cluster", format))
	}
	return connect.WithDirector(c, func(ctx context.Context, c *cli.Context, d *api.Client) error {
		return printList(ctx, c, d, c.Args().Slice(), format)
	})
}

// listUsage returns an error for an invalid command line, with exit status 2.
func listUsage(text string) error {
	return cli.Exit("list: "+text+" (drover list --help explains the options)", 2)
}

// checkList rejects combinations that the flag parser accepts.
func checkList(c *cli.Context) error {
	if apiconn.IsRemote(c.String("director")) {
		return listUsage("this lists the table of this host, but --director or $DROVER_DIRECTOR names another: use drover service list")
	}
	if c.NArg() > 0 {
		return listUsage(fmt.Sprintf("unexpected argument %q, did you mean drover service list?", c.Args().First()))
	}
	if o := c.String("output"); o != "table" && o != "json" {
		return listUsage(fmt.Sprintf("output (%q) must be table or json", o))
	}
	var set []string
	for _, l := range listed {
		if c.Bool(l.flag) && (l.flag != "persistent-conn" || !c.Bool("connections")) {
			set = append(set, "--"+l.flag)
		}
	}
	if len(set) > 1 {
		return listUsage(strings.Join(set, " and ") + " exclude each other")
	}
	return nil
}

func list(ctx context.Context, c *cli.Context, client *ipvs.Client) error {
	w := c.App.Writer
	json := c.String("output") == "json"
	switch {
	case c.Bool("connections"):
		return listConnections(ctx, w, client, json, c.Bool("persistent-conn"))
	case c.Bool("timeout"):
		t, err := client.Timeouts(ctx)
		if err != nil {
			return err
		}
		if json {
			return ipvsadm.WriteTimeoutsJSON(w, t)
		}
		return ipvsadm.Timeouts(w, t)
	case c.Bool("daemon"):
		daemons, err := client.Daemons(ctx)
		if err != nil {
			return err
		}
		if json {
			return ipvsadm.WriteDaemonsJSON(w, daemons)
		}
		return ipvsadm.Daemons(w, daemons)
	}
	var shortcut *counters.Counters
	if json || c.Bool("stats") || c.Bool("rate") {
		shortcut = counters.Find()
		defer shortcut.Close()
	}
	listing := shortcut.BeginListing()
	services, err := client.ListServices(ctx)
	if err != nil {
		return err
	}
	services = public(services)
	listing.Add(services)
	info, err := client.Info(ctx)
	if err != nil {
		return err
	}
	destinations := listing.EachDestination(func(services []ipvs.ServiceEntry, each func(int, *ipvs.DestinationEntry)) error {
		return client.EachDestination(ctx, services, each)
	})
	if json {
		return ipvsadm.WriteTableJSON(w, info, services, destinations, portMarksOf(services))
	}
	o := ipvsadm.Options{Exact: c.Bool("exact"), NoSort: c.Bool("nosort"), Marks: portMarksOf(services)}
	for _, l := range listed {
		if c.Bool(l.flag) {
			o.View = l.view
		}
	}
	return ipvsadm.Table(w, info, services, destinations, o)
}

func listConnections(ctx context.Context, w io.Writer, client *ipvs.Client, json, persistent bool) error {
	p := ipvsadm.NewConnections(w, persistent)
	if json {
		p = ipvsadm.NewConnectionsJSON(w)
	}
	if err := client.Connections(ctx, p.Print); err != nil {
		return err
	}
	return p.Close()
}
