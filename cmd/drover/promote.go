package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/connect"
	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
)

func promoteCommand() *cli.Command {
	return &cli.Command{
		Name: "promote", Usage: "make a director active",
		UsageText: "drover promote [--group GROUP] [--force] [-o FORMAT] [--director ADDRESS] NODE",
		Description: "Moves the VIPs to NODE without a failed connection. The command fails if NODE cannot become active.\n\nUse --force if the directors that " +
			"have the latest changes of the specification will not return.",
		Flags: []cli.Flag{cmdline.DirectorFlag, groupFlag, resultFlag,
			&cli.BoolFlag{Name: "force", Usage: "promote it even if it lacks acknowledged changes, which are then lost"}},
		Action: connect.Action(1, 1, func(ctx context.Context, c *cli.Context, d *api.Client) error {
			return handover(ctx, c, d, api.Handover{Group: c.String("group"), To: c.Args().First(), Force: c.Bool("force"),
				Why: "drover promote", By: connect.User()})
		}),
	}
}

var groupFlag = &cli.StringFlag{Name: "group", Aliases: []string{"g"}, Usage: "only this `GROUP` of VIPs (default: all)"}

// handover moves groups of VIPs to another director, and prints the result.
func handover(ctx context.Context, c *cli.Context, d *api.Client, h api.Handover) error {
	if !wantsJSON(c) {
		_, err := requestHandover(ctx, c.App.Writer, d, h)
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
	report := newChangeReport(after.Spec.Version)
	was, active := activeDirectors(before, h.Group), activeDirectors(after, h.Group)
	for _, group := range output.SortedKeys(active) {
		if active[group] != was[group] {
			report.add("%s: %s is active instead of %s", group, cmp.Or(active[group], noDirector), cmp.Or(was[group], noDirector))
		}
	}
	return output.PrintJSON(c.App.Writer, struct {
		changeReport
		Active map[string]string `json:"active"`
	}{report, active})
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
func requestHandover(ctx context.Context, w io.Writer, d *api.Client, h api.Handover) (*api.Cluster, error) {
	var out api.Cluster
	if err := d.Do(ctx, "POST", "/v1/handover", h, &out); err != nil {
		return nil, err
	}
	active := activeDirectors(&out, h.Group)
	for _, group := range output.SortedKeys(active) {
		_, _ = fmt.Fprintf(w, "%s: %s is active\n", group, cmp.Or(active[group], noDirector))
	}
	return &out, nil
}
