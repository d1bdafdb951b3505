package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/wakeup"
)

func promoteCommand() *cli.Command {
	return &cli.Command{
		Name: "promote", Usage: "make a director active",
		UsageText: "drover promote [--group GROUP] [--wait TIME] [--break-connections] [--force] [-o FORMAT] [--director ADDRESS] NODE\n" +
			"drover promote --alone --for DURATION [--group GROUP] [-o FORMAT] [--director ADDRESS]",
		Description: "Moves the VIPs to NODE. The connections of services continue, but those to a floating address end. " +
			"The command fails if NODE cannot become active.\n\n" +
			"If NODE is still fetching the connections of the active director, the command waits. It then fails if established connections " +
			"that no agent restores may still be missing.\n\n" +
			"Use --force if the directors that have the latest changes of the specification will not return.\n\n" +
			"With --alone, this director serves even without a majority of the voters, so a network partition can leave two holders. " +
			"That changes nothing while it has a lease. A standby starts unless another host answers for a VIP. " +
			"Repeating the command sets a new end.",
		Flags: []cli.Flag{cmdline.DirectorFlag, groupFlag, resultFlag,
			&cli.DurationFlag{Name: "wait", Value: 30 * time.Second, Usage: "wait up to `TIME` until it has all connections"},
			&cli.BoolFlag{Name: "break-connections", Usage: "promote it even if it lacks connections; without --wait, at once"},
			&cli.BoolFlag{Name: "force", Usage: "even if acknowledged changes are then lost, or an unreachable director still has the VIPs"},
			&cli.BoolFlag{Name: "alone", Usage: "let this director serve without a majority"},
			&cli.DurationFlag{Name: "for", DefaultText: "none", Usage: "with --alone: for `DURATION` from now, at most 168h"}},
		Action: func(c *cli.Context) error {
			if c.Bool("alone") || c.IsSet("for") {
				return connect.Action(0, 1, promoteAlone)(c)
			}
			return connect.Action(1, 1, promoteNode)(c)
		},
	}
}

func promoteNode(_ context.Context, c *cli.Context, d *api.Client) error {
	if err := awaitStandby(c, d, c.Args().First()); err != nil {
		return err
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout)
	defer cancel()
	return handover(ctx, c, d, gossip.Handover{Group: c.String("group"), To: c.Args().First(), Force: c.Bool("force"),
		Why: "drover promote", By: connect.User()})
}

// awaitStandby waits until a director has the connections of the active one, and returns an error if promoting it may break some.
func awaitStandby(c *cli.Context, d *api.Client, name string) error {
	const pollInterval, reportInterval = 200 * time.Millisecond, 5 * time.Second
	wait, anyway := c.Duration("wait"), c.Bool("break-connections")
	if wait < 0 {
		return cmdline.UsageErrorf(c, "--wait (%s) must not be negative", wait)
	}
	if anyway && !c.IsSet("wait") {
		return nil
	}
	for began, report := time.Now(), time.Second; ; {
		st, err := briefCluster(c, d)
		if err != nil {
			return err
		}
		wait = waitFor(c, st, name)
		progress, unknown := progressOf(st, c.String("group"), name, time.Since(began) < min(wait, joinTime))
		switch waited := time.Since(began); {
		case unknown && waited < wait:
		case unknown && !anyway:
			return fmt.Errorf("%s was not promoted: it is unknown whether it has the connections of the active director, because one of "+
				"them has not joined the cluster. Wait longer with --wait, or go ahead with --break-connections", name)
		case progress == nil:
			return nil
		case waited >= wait && progress.AtRisk > 0 && !anyway:
			return fmt.Errorf("%s was not promoted: it is incomplete (%s), so up to %s that no agent restores would break. "+
				"Wait longer with --wait, or go ahead with --break-connections", name, progress.Text(),
				phrase.Plural(int(progress.AtRisk), "established connection"))
		case waited >= wait:
			risk := "UDP flows and persistent clients may change their server"
			if progress.AtRisk > 0 {
				risk = fmt.Sprintf("up to %s may break, and %s", phrase.Plural(int(progress.AtRisk), "established connection"), risk)
			}
			fmt.Fprintf(c.App.ErrWriter, "drover: promote: %s is incomplete (%s): %s\n", name, progress.Text(), risk)
			return nil
		case waited >= report:
			report = waited + reportInterval
			fmt.Fprintf(c.App.ErrWriter, "waiting up to %s until %s has all connections: %s\n", (wait - waited).Round(time.Second), name,
				progress.Text())
		}
		if !wakeup.Sleep(c.Context, pollInterval) {
			return context.Cause(c.Context)
		}
	}
}

// waitFor returns how long to wait for a director: by default not at all if it receives no sync datagrams.
func waitFor(c *cli.Context, st *api.Cluster, name string) time.Duration {
	if !c.IsSet("wait") && slices.ContainsFunc(st.Members, func(m api.Member) bool {
		return m.Name == name && m.Sync != nil && m.Sync.Table != nil && len(m.Sync.Table.SilentHolders) > 0
	}) {
		return 0
	}
	return c.Duration("wait")
}

func briefCluster(c *cli.Context, d *api.Client) (*api.Cluster, error) {
	ctx, cancel := cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout)
	defer cancel()
	return api.GetCluster.Call(ctx, d, api.WithoutTables)
}

// joinTime is how long a director that has just started may need to learn of the active one.
const joinTime = 3 * time.Second

// progressOf returns nil if a director is complete, or if no other one serves the groups that it is to get. unknown means that the two have
// not exchanged their state yet. With early, a director that lacks connections may not even know the active one.
func progressOf(st *api.Cluster, group, name string, early bool) (_ *api.Incomplete, unknown bool) {
	member := func(name string) *api.Member {
		if i := slices.IndexFunc(st.Members, func(m api.Member) bool { return m.Name == name }); i >= 0 {
			return &st.Members[i]
		}
		return new(api.Member)
	}
	next := member(name)
	lacks := next.Sync != nil && next.Sync.Table != nil && next.Sync.Table.Lacks
	unannounced := next.Role == "director" && next.State == "alive" && next.Spec == nil
	for _, holder := range activeDirectors(st, group) {
		switch {
		case holder == name:
		case holder != "" && next.Incomplete != nil:
			return next.Incomplete, false
		default:
			unknown = unknown || (lacks || unannounced) && (early || holder != "" && len(member(holder).Active) == 0)
		}
	}
	return nil, unknown
}

var groupFlag = &cli.StringFlag{Name: "group", Aliases: []string{"g"}, Usage: "only this `GROUP` of VIPs (default: all)"}

// handover moves groups of VIPs to another director, and prints the result.
func handover(ctx context.Context, c *cli.Context, d *api.Client, h gossip.Handover) error {
	if !wantsJSON(c) {
		after, err := requestHandover(ctx, c.App.Writer, d, h)
		if err == nil {
			warnOfReversals(c, after)
		}
		return err
	}
	before, err := clusterBefore(ctx, c, d)
	if err != nil {
		return err
	}
	after, err := requestHandover(ctx, io.Discard, d, h)
	if err != nil {
		return err
	}
	warnOfReversals(c, after)
	report := newChangeReport(after.Spec.Version)
	was, active := activeDirectors(before, h.Group), activeDirectors(after, h.Group)
	for _, group := range output.SortedKeys(active) {
		if active[group] != was[group] {
			report.add("%s: %s is active instead of %s", group, cmp.Or(active[group], noDirector), cmp.Or(was[group], noDirector))
		}
	}
	return output.PrintJSON(c.App.Writer, struct {
		changeReport
		Active    map[string]string `json:"active"`
		Reversals []string          `json:"reversals,omitempty"`
	}{report, active, after.Reversals})
}

func warnOfReversals(c *cli.Context, after *api.Cluster) {
	for _, text := range after.Reversals {
		fmt.Fprintln(c.App.ErrWriter, "warning:", text)
	}
}

const noDirector = "no director"

// activeDirectors returns the active director of one group, or of all if group is "".
func activeDirectors(st *api.Cluster, group string) map[string]string {
	out := make(map[string]string)
	for _, g := range st.Groups {
		if group == "" || g.Name == group {
			out[g.Name] = g.Active
		}
	}
	return out
}

// requestHandover sends a handover request, and writes the directors that are then active to w.
func requestHandover(ctx context.Context, w io.Writer, d *api.Client, h gossip.Handover) (*api.Cluster, error) {
	out, err := api.HandOver.Call(ctx, d, h)
	if err != nil {
		return nil, err
	}
	active := activeDirectors(out, h.Group)
	for _, group := range output.SortedKeys(active) {
		_, _ = fmt.Fprintf(w, "%s: %s is active\n", group, cmp.Or(active[group], noDirector))
	}
	return out, nil
}
