package commands

import (
	"cmp"
	"context"
	"errors"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/phrase"
)

func rollbackCommand() *cli.Command {
	return &cli.Command{
		Name: "rollback", Usage: "undo the latest change, or restore an earlier specification",
		UsageText: "drover rollback [--dry-run] [--keep-drains] [-m TEXT] [options] [VERSION]",
		Description: "Without VERSION, it undoes the latest change: a drain that is still running, or else the latest applied version. " +
			"With VERSION, it also ends the drains that commands have started since. It never restarts the drain of a command. " +
			"The result is a new version; drover history lists them.",
		Flags: []cli.Flag{cmdline.DirectorFlag, &cli.StringFlag{Name: "if-version", Usage: "fail unless `VERSION` is the current one"},
			&cli.StringFlag{Name: "message", Aliases: []string{"m"}, Usage: "record `TEXT` in the history as the reason"},
			&cli.BoolFlag{Name: "keep-drains", Usage: "with VERSION: continue the drains that commands have started"},
			sourceFlag, dryRunFlag, outageFlag, cmdline.ForceFlag, resultFlag},
		Action: connect.Action(0, 1, rollbackAction),
	}
}

func rollbackAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	q := admin.Revert{Version: c.Args().First(), Who: connect.User(), What: c.String("message"), IfVersion: c.String("if-version"),
		Force: c.Bool("force"), DryRun: c.Bool("dry-run"), AllowOutage: c.Bool("allow-outage"), KeepDrains: c.Bool("keep-drains")}
	if c.NArg() > 0 && q.Version == "" { // such as an unset variable of a script
		return cmdline.UsageErrorf(c, "VERSION is empty: omit it to undo the latest change")
	}
	source := c.String("source")
	if q.KeepDrains && (q.Version == "" || source != "") {
		return cmdline.UsageErrorf(c, "--keep-drains needs a VERSION, and does not apply to a source")
	}
	out, err := rollBack(ctx, d, source, &q)
	if err != nil {
		return err
	}
	return reportChange(c, out, true)
}

func rollBack(ctx context.Context, d *api.Client, source string, q *admin.Revert) (*admin.Changed, error) {
	if source == "" {
		return api.RollBackChange.Call(ctx, d, *q)
	}
	return restoreContent(ctx, d, api.With("name", source), q)
}

// restoreContent restores the exact content of a version of a source.
func restoreContent(ctx context.Context, d *api.Client, source api.Parameter, q *admin.Revert) (*admin.Changed, error) {
	in := admin.Change{Who: q.Who, What: phrase.Line(q.What, replica.MaxWhat), IfVersion: q.IfVersion, Force: q.Force,
		DryRun: q.DryRun, AllowOutage: q.AllowOutage}
	to := q.Version
	if to == "" {
		list, err := api.GetSourceHistory.Call(ctx, d, source)
		if err != nil {
			return nil, err
		}
		list = api.Lineage(list)
		if len(list) < 2 {
			return nil, errors.New("no earlier version to restore")
		}
		to, in.IfVersion = list[1].Version, cmp.Or(in.IfVersion, list[0].Version)
	}
	return api.RollBackSource.Call(ctx, d, api.Rollback{Change: in}, source, api.With("version", to))
}
