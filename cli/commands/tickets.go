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
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
)

func ticketsCommand() *cli.Command {
	return &cli.Command{
		Name: "tickets", Usage: "list and change the shared keys of TLS session tickets",
		Description: "The members of a pool share these keys, so that clients can resume a session on any of them. The active director generates and rotates them " +
			"automatically. They are never printed.",
		Subcommands: []*cli.Command{
			{
				Name: "list", Usage: "show the age of each pool's keys, and which servers have them", UsageText: "drover tickets list [-o FORMAT] [--director ADDRESS]",
				Flags: []cli.Flag{cmdline.DirectorFlag, output.OutputFlag},
				Action: connect.Action(0, 0, func(ctx context.Context, c *cli.Context, d *api.Client) error {
					list, err := api.GetTickets.Call(ctx, d)
					if err != nil {
						return err
					}
					if done, err := output.PrintAs(c.App.Writer, c.String("output"), list); done {
						return err
					}
					return printTickets(c.App.Writer, list, time.Now())
				}),
			},
			{
				Name: "rotate", Usage: "rotate the keys now", UsageText: "drover tickets rotate [--force] [-o FORMAT] [--director ADDRESS] [POOL]",
				Description: "Earlier sessions can still be resumed until their key expires. Exit status 4: some members lack the current keys, and would reject the " +
					"tickets of the others.",
				Flags: []cli.Flag{cmdline.DirectorFlag, resultFlag,
					&cli.BoolFlag{Name: "force", Usage: "rotate even if some members lack the current keys"}},
				Action: connect.Action(0, 1, changeTickets("rotate")),
			},
			{
				Name: "revoke", Usage: "replace all keys, which ends all earlier sessions",
				UsageText: "drover tickets revoke [-o FORMAT] [--director ADDRESS] [POOL]",
				Description: "Use this when a real server is decommissioned, or if its memory may have been read. Clients need one full handshake. Exit status 1: some " +
					"servers have not loaded the new keys yet, and still accept the old ones.",
				Flags:  []cli.Flag{cmdline.DirectorFlag, resultFlag},
				Action: connect.Action(0, 1, changeTickets("revoke")),
			},
			resumeCommand(),
		},
	}
}

func changeTickets(op string) func(context.Context, *cli.Context, *api.Client) error {
	return func(ctx context.Context, c *cli.Context, d *api.Client) error {
		before, err := clusterBefore(ctx, c, d)
		if err != nil {
			return err
		}
		change := admin.TicketChange{Op: op, Pool: c.Args().First(), Who: connect.User(), Force: c.Bool("force")}
		list, err := api.ChangeTickets.Call(ctx, d, change)
		if err != nil {
			return err
		}
		if err := reportTickets(c, op, before.Spec.Version, list); err != nil {
			return err
		}
		late := 0
		for _, p := range list {
			for _, m := range p.Members {
				if !m.Current {
					late++
				}
			}
		}
		if late > 0 {
			return fmt.Errorf("%d web servers do not have the new keys yet; the director keeps trying", late)
		}
		return nil
	}
}

// reportTickets prints the pools whose keys op has changed.
func reportTickets(c *cli.Context, op, version string, list []admin.TicketPool) error {
	if !wantsJSON(c) {
		return printTickets(c.App.Writer, list, time.Now())
	}
	report := newChangeReport(version)
	for _, p := range list {
		report.add("%s: %sd the ticket keys; key %d is in use", p.Pool, op, p.Key)
	}
	return output.PrintJSON(c.App.Writer, struct {
		changeReport
		Pools []admin.TicketPool `json:"pools"`
	}{report, list})
}

func printTickets(w io.Writer, list []admin.TicketPool, now time.Time) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "POOL\tKEY\tSINCE\tNEXT IN\tROTATE\tLIFETIME\n")
	for _, p := range list {
		key, since, next := "none yet", "-", "-"
		if p.Version != "" {
			key, since, next = fmt.Sprint(p.Key), output.Ago(now.Sub(p.Since)), output.Ago(p.Next.Sub(now))
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", p.Pool, key, since, next, output.Seconds(p.Rotate), output.Seconds(p.Lifetime))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(t, "\nMEMBER\tPOOL\tSERVER\tKEYS\n")
	for _, p := range list {
		for _, m := range p.Members {
			state := "has them"
			switch {
			case m.State != "alive":
				state = "the agent has " + m.State
			case m.Alone:
				state = "its own: " + cmp.Or(m.Error, "no director has sent any for a long time")
			case m.Error != "":
				state = "TROUBLE: " + m.Error
			case !m.Current && m.Unverified != "":
				state = "not yet: " + m.Unverified
			case !m.Current:
				state = "not yet"
			case m.Unverified != "":
				state = "unverified: " + m.Unverified
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", m.Node, p.Pool, m.Format, state)
		}
	}
	return t.Flush()
}
