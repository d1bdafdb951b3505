package commands

import (
	"cmp"
	"context"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

func membersCommand() *cli.Command {
	return &cli.Command{
		Name: "members", Usage: "list the nodes of the cluster",
		UsageText: "drover members [-o FORMAT] [--director ADDRESS]",
		Flags:     []cli.Flag{cmdline.DirectorFlag, output.FormatFlag},
		Action:    connect.Action(0, 0, membersAction),
	}
}

func membersAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	st, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
	if err != nil {
		return err
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), st.Members); done {
		return err
	}
	if c.String("output") == output.AsName {
		for _, m := range st.Members {
			fmt.Fprintln(c.App.Writer, m.Name)
		}
		return nil
	}
	t := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "NAME\tROLE\tADDRESS\tSTATE\tSINCE\tVOTER\tVERSION\n")
	for _, m := range st.Members {
		voter := "no"
		if m.Voter {
			voter = "yes"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.Name, m.RoleName(), m.Address, m.State, output.Ago(time.Since(m.Since)), voter,
			cmp.Or(m.Version, "-"))
	}
	return t.Flush()
}
