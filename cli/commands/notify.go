package commands

import (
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

func notifyCommand() *cli.Command {
	return &cli.Command{
		Name: "notify", Usage: "list and test the recipients of notifications",
		Description: "Each director has its own recipients, under notify: in its file.",
		Subcommands: []*cli.Command{
			{
				Name: "list", Usage: "list the recipients, with their queues and errors",
				UsageText: "drover notify list [-o FORMAT] [--director ADDRESS]",
				Flags:     []cli.Flag{cmdline.DirectorFlag, output.OutputFlag},
				Action:    connect.Action(0, 0, sinksAction),
			},
			{
				Name: "test", Usage: "send a test event to one recipient, or to all, and show the responses",
				UsageText:   "drover notify test [-o FORMAT] [--director ADDRESS] [NAME]",
				Description: "Every recipient gets the event, whatever kinds of events it has selected. Exit status 1: one did not accept it.",
				Flags:       []cli.Flag{cmdline.DirectorFlag, output.OutputFlag},
				Action:      connect.Action(0, 1, testSinks),
			},
		},
	}
}

func sinksAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	list, err := api.GetSinks.Call(ctx, d)
	if err != nil {
		return err
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), list); done {
		return err
	}
	if len(list) == 0 {
		fmt.Fprintln(c.App.Writer, "no recipients are configured (director: notify)")
		return nil
	}
	t := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "SINK\tKIND\tSENT\tQUEUED\tDROPPED\tLAST SENT\tSTATE\n")
	for _, s := range list {
		last, state := "-", "ok"
		if !s.Last.IsZero() {
			last = output.Ago(time.Since(s.Last)) + " ago"
		} else if s.Error == "" {
			state = "-"
		}
		switch {
		case !s.Failing.IsZero():
			state = fmt.Sprintf("FAILS for %s: %s", output.Ago(time.Since(s.Failing)), s.Error)
		case s.Error != "":
			state = fmt.Sprintf("ok (%s ago: %s)", output.Ago(time.Since(s.ErrorAt)), s.Error)
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%s\t%s\n", s.Name, s.Kind, s.Sent, s.Queued, s.Dropped, last, state)
	}
	return t.Flush()
}

func testSinks(ctx context.Context, c *cli.Context, d *api.Client) error {
	list, err := api.TestSinks.Call(ctx, d, api.SinkTest{Sink: c.Args().First(), Who: connect.User()})
	if err != nil {
		return err
	}
	done, err := output.PrintAs(c.App.Writer, c.String("output"), list)
	if err != nil {
		return err
	}
	failed := 0
	t := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
	if !done {
		fmt.Fprintf(t, "SINK\tKIND\tTOOK\tANSWER\n")
	}
	for _, s := range list {
		answer := "accepted"
		if s.Said != "" {
			answer += ": " + s.Said
		}
		if s.Error != "" {
			answer = "FAILED: " + s.Error
			failed++
		}
		if !done {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", s.Name, s.Kind, output.Seconds(s.Took), answer)
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if failed > 0 {
		return cli.Exit(fmt.Sprintf("%d of %d recipients did not accept the event", failed, len(list)), 1)
	}
	return nil
}
