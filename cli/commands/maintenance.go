package commands

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

func maintenanceCommand() *cli.Command {
	return &cli.Command{
		Name: "maintenance", Usage: "keep a director from becoming active, or allow it again",
		UsageText: "drover maintenance [--persist] [--force] [-o FORMAT] [--director ADDRESS] on|off",
		Description: "The director of this host moves its VIPs to another one, and stays on standby until maintenance is switched " +
			"off. It still votes. Without --persist, a restart or an upgrade also ends maintenance.",
		Flags: []cli.Flag{cmdline.DirectorFlag, resultFlag,
			&cli.BoolFlag{Name: "persist", Usage: "stay in maintenance through restarts, upgrades and reboots"},
			&cli.BoolFlag{Name: "force", Usage: "enter maintenance even if no other director can serve the VIPs"}},
		Action: connect.Action(1, 1, maintenanceAction),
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
	request := api.Maintenance{On: on, Force: on && c.Bool("force"), Persist: on && c.Bool("persist")}
	if _, err := api.SetMaintenance.Call(ctx, d, request); err != nil || !wantsJSON(c) {
		return err
	}
	report := newChangeReport(before.Spec.Version)
	if before.Maintenance != on || request.Persist && !before.MaintenancePersists {
		report.add("%s: maintenance is %s", before.Node, state)
	}
	return output.PrintJSON(c.App.Writer, struct {
		changeReport
		Node        string `json:"node"`
		Maintenance bool   `json:"maintenance"`
	}{report, before.Node, on})
}

// noteEndOfMaintenance warns if the restart of a director ends its maintenance.
func noteEndOfMaintenance(c *cli.Context, st *api.Cluster) {
	if st.Maintenance && !st.MaintenancePersists {
		fmt.Fprintf(c.App.ErrWriter, "drover: restart: this ends the maintenance of %s; drover maintenance --persist on lasts through restarts\n",
			st.Node)
	}
}
