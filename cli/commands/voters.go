package commands

import (
	"context"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

func votersCommand() *cli.Command {
	return &cli.Command{
		Name: "voters", Usage: "continue without voters that are missing",
		Description: "To replace voters while most of them are up, change the files of all nodes and restart the directors: drover status shows the progress.",
		Subcommands: []*cli.Command{{
			Name: "force", Usage: "replace the voters with those in this director's file",
			UsageText: "drover voters force [-o FORMAT] [--director ADDRESS]",
			Description: "First write the remaining voters into the files of all nodes and restart their daemons, then run this on one director. It fails while a " +
				"majority of the former voters is up, or if the new ones have no majority. " +
				"In a new cluster, it ends the wait for missing voters.\n\n" +
				"Make sure that the lost voters do not come back without a connection to the others: they would " +
				"elect a second active director.",
			Flags:  []cli.Flag{cmdline.DirectorFlag, resultFlag},
			Action: connect.Action(0, 0, forceVoters),
		}},
	}
}

func forceVoters(ctx context.Context, c *cli.Context, d *api.Client) error {
	before, err := clusterBefore(ctx, c, d)
	if err != nil {
		return err
	}
	out, err := api.ForceVoters.Call(ctx, d)
	if err != nil {
		return err
	}
	text := "voters are now " + strings.Join(out.Voters, ", ")
	if !wantsJSON(c) {
		_, err := fmt.Fprintln(c.App.Writer, text)
		return err
	}
	report := newChangeReport(before.Spec.Version)
	report.add("%s", text) // even with the same names, the director no longer waits for missing voters
	return output.PrintJSON(c.App.Writer, struct {
		changeReport
		api.Voters
	}{report, out})
}
