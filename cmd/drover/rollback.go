package main

import (
	"cmp"
	"context"
	"errors"
	"net/url"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
)

func rollbackCommand() *cli.Command {
	return &cli.Command{
		Name: "rollback", Usage: "undo the latest change, or restore an earlier specification",
		UsageText: "drover rollback [--dry-run] [--if-version VERSION] [--allow-outage] [options] [VERSION]",
		Description: "Without VERSION, it undoes the latest change. drover history lists the versions. The result is a new version, " +
			"with the drains of the restored one.",
		Flags: []cli.Flag{cmdline.DirectorFlag, &cli.StringFlag{Name: "if-version", Usage: "fail unless `VERSION` is the current one"},
			sourceFlag, dryRunFlag, outageFlag, cmdline.ForceFlag, resultFlag},
		Action: cmdline.Action(0, 1, func(ctx context.Context, c *cli.Context, d *api.Client) error {
			var out api.Changed
			in := api.Change{Who: cmdline.User(), IfVersion: c.String("if-version"), Force: c.Bool("force"), DryRun: c.Bool("dry-run"),
				AllowOutage: c.Bool("allow-outage")}
			to, history := c.Args().First(), api.HistoryPath(c.String("source"))
			if to == "" {
				var err error
				if to, in.IfVersion, err = latestChange(ctx, d, history, in.IfVersion); err != nil {
					return err
				}
			}
			if err := d.Do(ctx, "POST", history+"/"+url.PathEscape(to)+"/rollback", in, &out); err != nil {
				return err
			}
			return reportChange(c, &out, true)
		}),
	}
}

// latestChange returns the version before the current one, and the current one, which must still be in force for the rollback.
func latestChange(ctx context.Context, d *api.Client, history, ifVersion string) (before, current string, err error) {
	var list []api.Entry
	if err := d.Do(ctx, "GET", history, nil, &list); err != nil {
		return "", "", err
	}
	if list = api.Lineage(list); len(list) < 2 {
		return "", "", errors.New("no earlier version to restore")
	}
	return list[1].Version, cmp.Or(ifVersion, list[0].Version), nil
}
