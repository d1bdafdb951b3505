package commands

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

func historyCommand() *cli.Command {
	return &cli.Command{
		Name: "history", Usage: "list the changes of the specification, newest first",
		UsageText: "drover history [--source NAME] [-o FORMAT] [--director ADDRESS] [VERSION]",
		Description: "It keeps the last 50 changes, and the last 50 that are not drains. With VERSION, it prints that specification. " +
			"A change without a mark is in force, unless a later one has replaced it. " +
			"The cluster has continued without one that is marked as discarded. One that is not acknowledged yet can still end either way.",
		Flags:  []cli.Flag{cmdline.DirectorFlag, sourceFlag, output.OutputFlag},
		Action: connect.Action(0, 1, historyAction),
	}
}

func historyAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	if v := c.Args().First(); v != "" {
		route, source := forSource(c, api.GetVersion, api.GetSourceVersion)
		e, err := route.Call(ctx, d, source, api.With("version", v))
		if err != nil {
			return err
		}
		if err := output.ProtectSecretsOf(c.App.Writer, e.Content); err != nil {
			return err
		}
		if done, err := output.PrintAs(c.App.Writer, c.String("output"), e); done {
			return err
		}
		return output.WriteDocument(c.App.Writer, []byte(e.Content))
	}
	route, source := forSource(c, api.GetHistory, api.GetSourceHistory)
	list, err := route.Call(ctx, d, source)
	if err != nil {
		return err
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), list); done {
		return err
	}
	t := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "VERSION\tWHEN\tWHO\tBY\tWHAT\n")
	for _, e := range list {
		what := cmp.Or(e.Description, e.What)
		switch {
		case e.Discarded:
			what += " (discarded)"
		case !e.Acked:
			what += " (not acknowledged yet)"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", e.Version, e.When.Format(time.DateTime), cmp.Or(e.Who, "-"), e.Node, cmp.Or(strings.TrimSpace(what), "-"))
	}
	return t.Flush()
}
