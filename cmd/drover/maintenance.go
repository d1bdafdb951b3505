package main

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
)

func maintenanceCommand() *cli.Command {
	return &cli.Command{
		Name: "maintenance", Usage: "keep a director from becoming active, or allow it again",
		UsageText: "drover maintenance [--force] [-o FORMAT] [--director ADDRESS] on|off",
		Description: "The director of this host moves its VIPs to another one, and stays on standby until maintenance is switched off or the director restarts. " +
			"It still votes.",
		Flags: []cli.Flag{cmdline.DirectorFlag, resultFlag,
			&cli.BoolFlag{Name: "force", Usage: "enter maintenance even if no other director can serve the VIPs"}},
		Action: cmdline.Action(1, 1, maintenanceAction),
	}
}

func maintenanceAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	state := c.Args().First()
	on := state == "on"
	if !on && state != "off" {
		return cli.Exit(fmt.Sprintf("maintenance: %q is neither on nor off", state), 2)
	}
	before, err := clusterBefore(ctx, c, d)
	if err != nil {
		return err
	}
	if err := d.Do(ctx, "POST", "/v1/maintenance", api.Maintenance{On: on, Force: on && c.Bool("force")}, nil); err != nil || !wantsJSON(c) {
		return err
	}
	report := newChangeReport(before.Spec.Version)
	if before.Maintenance != on {
		report.add("%s: maintenance is %s", before.Node, state)
	}
	return output.PrintJSON(c.App.Writer, struct {
		changeReport
		Node        string `json:"node"`
		Maintenance bool   `json:"maintenance"`
	}{report, before.Node, on})
}
