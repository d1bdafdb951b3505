package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
)

func eventsCommand() *cli.Command {
	return &cli.Command{
		Name: "events", Usage: "list failovers, failed checks, drains, changes and other events",
		UsageText: "drover events [--all] [--watch] [--since TIME] [-o FORMAT] [--director ADDRESS] [NAME]",
		Description: "Lists the last 1,000 events of this director, including those before a restart. " +
			"NAME limits the list to a service or real server.",
		Flags: []cli.Flag{cmdline.DirectorFlag, eventFlag, &cli.BoolFlag{Name: "watch", Aliases: []string{"w", "f", "follow"}, Usage: "wait for new events until Ctrl-C"},
			&cli.BoolFlag{Name: "all", Aliases: []string{"a"}, Usage: "merge the events of all running directors"},
			&cli.StringFlag{Name: "service", Aliases: []string{"s"}, Usage: "only events of the service or real server `NAME`"},
			&cli.DurationFlag{Name: "since", Usage: "only events of the last `TIME`, such as 30m or 24h"}},
		Action: connect.BalancerAction(0, 1, eventsAction),
	}
}

var eventFlag = cmdline.NewFormatFlag("text", "json")

// wanted reports whether an event passes the filters of the command line.
func wanted(c *cli.Context, e *admin.Event, now time.Time) bool {
	name, since := cmp.Or(c.String("service"), c.Args().First()), c.Duration("since")
	return (name == "" || e.Service == name || e.Server == name) && (since <= 0 || now.Sub(e.When) <= since)
}

// clusterEventsPoll is how often --all --watch requests new events.
const clusterEventsPoll = time.Second

// eventFeed returns the next events. After its first call, it waits a while for some.
type eventFeed func(context.Context) ([]api.NodeEvent, error)

// ownEvents returns the feed of one daemon.
func ownEvents(d *api.Client) eventFeed {
	last, wait := uint64(0), ""
	return func(ctx context.Context) (out []api.NodeEvent, err error) {
		list, err := api.GetEvents.Call(ctx, d, api.With("after", strconv.FormatUint(last, 10)), api.With("wait", wait))
		wait = "10s"
		for i := range list {
			out, last = append(out, api.NodeEvent{Event: list[i]}), list[i].Seq
		}
		return out, err
	}
}

// clusterEvents returns the feed of all directors. It warns about those that do not respond.
func clusterEvents(c *cli.Context, d *api.Client) eventFeed {
	var last api.ClusterEvents
	return func(ctx context.Context) ([]api.NodeEvent, error) {
		if last.Next != "" {
			select {
			case <-time.After(clusterEventsPoll):
			case <-ctx.Done():
			}
		}
		now, err := api.GetClusterEvents.Call(ctx, d, api.With("after", last.Next))
		if api.IsMissingRoute(err) {
			return nil, errors.New("--all requires a director; omit it to list the events of this daemon")
		}
		for _, name := range slices.Sorted(maps.Keys(now.Missing)) {
			if last.Missing[name] == "" {
				fmt.Fprintf(c.App.ErrWriter, "drover: events: the events of %s are missing: %s\n", name, now.Missing[name])
			}
		}
		last = *now
		return now.Events, err
	}
}

func eventsAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	next, cancel, none := ownEvents(d), context.CancelFunc(func() {}), true
	if c.Bool("all") {
		next = clusterEvents(c, d)
	}
	for {
		list, err := next(ctx)
		cancel()
		if err != nil && c.Bool("watch") && c.Context.Err() != nil {
			return nil // interrupted
		}
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(e api.NodeEvent) bool { return !wanted(c, &e.Event, time.Now()) })
		none = none && len(list) == 0
		if err := printEvents(c, list); err != nil {
			return err
		}
		if !c.Bool("watch") {
			if none {
				fmt.Fprintln(c.App.ErrWriter, "no such events")
			}
			return nil
		}
		ctx, cancel = cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout)
	}
}

func printEvents(c *cli.Context, list []api.NodeEvent) (err error) {
	width := 0
	for i := range list {
		if list[i].Node != "" {
			width = max(width, len(list[i].Node)+2)
		}
	}
	for i := range list {
		e := &list[i]
		if c.String("output") == "json" {
			err = json.NewEncoder(c.App.Writer).Encode(e)
		} else {
			_, err = fmt.Fprintf(c.App.Writer, "%s  %-*s%-12s  %s\n", e.When.Format(time.DateTime+".000"), width, e.Node, e.Kind, e.Text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
