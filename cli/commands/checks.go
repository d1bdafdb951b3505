package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

func checksCommand() *cli.Command {
	return &cli.Command{
		Name: "checks", Usage: "show the results of the health checks",
		UsageText: "drover checks [-o FORMAT] [--director ADDRESS]",
		Flags:     []cli.Flag{cmdline.DirectorFlag, output.OutputFlag},
		Action:    connect.BalancerAction(0, 0, checksAction),
	}
}

func checksAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	list, err := api.GetChecks.Call(ctx, d)
	if err != nil {
		return err
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), list); done {
		return err
	}
	if len(list) == 0 {
		fmt.Fprintln(c.App.Writer, "no service has health checks")
		return nil
	}
	t := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
	printChecks(t, list, time.Now())
	return t.Flush()
}

// printChecks prints the table of real servers that are checked.
func printChecks(w io.Writer, list []healthcheck.Report, now time.Time) {
	fmt.Fprintf(w, "SERVICE\tREAL SERVER\tSTATE\tSINCE\tREASON\n")
	for _, s := range list {
		if s.Panics {
			fmt.Fprintf(w, "%s\t-\tPANIC\t-\tthe servers stay in service, because too many went down at once\n", s.Name)
		}
		if s.Sorry {
			fmt.Fprintf(w, "%s\t-\tSORRY\t-\tthe sorry server is active, because too few real servers are up\n", s.Name)
		}
		for _, x := range s.Servers {
			name, since := x.Server, "-"
			if x.Name != "" {
				name = x.Name
			}
			if x.Idle {
				x.Reason = cmp.Or(x.Reason, "idle: its check reports weight 0")
			}
			if !x.Since.IsZero() {
				since = output.Ago(now.Sub(x.Since))
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", s.Name, name, x.State, since, cmp.Or(x.Reason, "-"))
		}
	}
}
