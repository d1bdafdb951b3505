package commands

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/clienttext"
	"github.com/drover-lb/drover/cli/clients"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/iprange"
)

const prefixArg = "PREFIX is an address, a prefix such as 203.0.113.0/24, or a range FIRST-LAST."

func banCommand() *cli.Command {
	return &cli.Command{
		Name: "ban", Usage: "drop the packets of clients on all directors",
		UsageText: "drover ban [options] PREFIX...\ndrover ban [options] -f FILE --list NAME",
		Description: prefixArg + " A ban also stops open connections. It is not in the specification, and never shortens an earlier " +
			"ban.\n\nFILE is a block list with one entry on each line. It replaces the list NAME in one step, without its private ranges.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "service", Usage: "only at the service `NAME`, instead of at every VIP"},
			&cli.StringFlag{Name: "for", DefaultText: "until drover unban", Usage: "end the ban after `TIME`, such as 1h or 7d"},
			&cli.StringFlag{Name: "reason", Usage: "record `TEXT` with the ban"},
			&cli.StringFlag{Name: "file", Aliases: []string{"f"}, TakesFile: true, Usage: "read a block list from `FILE`; - is the standard input"},
			&cli.StringFlag{Name: "list", Usage: "the `NAME` of that block list"},
			&cli.BoolFlag{Name: "force", Usage: "accept prefixes wider than /8, or IPv6 /16"},
			cmdline.DirectorFlag, resultFlag,
		},
		Action: cmdline.WithArguments(0, math.MaxInt, banAction),
	}
}

// checkNamed rejects options with an empty value, as from an unset variable, which would widen the command, and
// invalid arguments.
func checkNamed(c *cli.Context, names ...string) error {
	for _, name := range names {
		if c.IsSet(name) && c.String(name) == "" {
			return cmdline.UsageErrorf(c, "--%s is empty: give it a value, or omit it", name)
		}
	}
	for _, text := range c.Args().Slice() {
		if _, err := iprange.Parse(text); err != nil {
			return cmdline.UsageErrorf(c, "%v", err)
		}
	}
	return checkResultFormat(c)
}

func banAction(c *cli.Context) error {
	if err := checkNamed(c, "service", "list", "file"); err != nil {
		return err
	}
	duration := longDuration(c.String("for"))
	switch {
	case c.IsSet("file") != c.IsSet("list"):
		return cmdline.UsageErrorf(c, "a block list needs both -f FILE and --list NAME")
	case c.IsSet("file") == c.Args().Present():
		return cmdline.UsageErrorf(c, "expected either prefixes, or -f FILE --list NAME")
	case c.IsSet("for") && (duration < time.Second || duration > api.MaxBanDuration):
		return cmdline.UsageErrorf(c, "--for %q must be between 1s and 3650d, such as 1h; omit it for a ban without an end", c.String("for"))
	}
	q := api.BanRequest{Prefixes: c.Args().Slice(), List: c.String("list"), Service: c.String("service"), Reason: c.String("reason"),
		Seconds: int64(math.Ceil(duration.Seconds())), Force: c.Bool("force"), Who: connect.User()}
	if c.IsSet("file") {
		name, content, err := readInput(c, c.String("file"), clients.MaxListSize)
		if err == nil {
			q.Prefixes, err = clients.ParseList(name, content)
		}
		if err != nil {
			return cli.Exit(err, 2)
		}
	}
	return connect.WithDirector(c, func(ctx context.Context, c *cli.Context, d *api.Client) error {
		out, err := api.AddBans.Call(ctx, d, q)
		switch {
		case err != nil:
			return err
		case q.List != "":
			return printBansChanged(c, out, fmt.Sprintf("The list %s now bans %s.", q.List, countPrefixes(out.Changed)))
		case out.Changed == 0:
			return printBansChanged(c, out, "Already banned for at least as long; nothing has changed.")
		}
		return printBansChanged(c, out, "Banned "+countPrefixes(out.Changed)+".")
	})
}

func countPrefixes(n int) string {
	if n == 1 {
		return "1 prefix"
	}
	return fmt.Sprintf("%d prefixes", n)
}

// bansReport has no version, because bans are not in the specification.
type bansReport struct {
	changeReport
	Prefixes  int       `json:"prefixes"`
	Remaining []api.Ban `json:"remaining,omitempty"`
}

func printBansChanged(c *cli.Context, out *api.BansChanged, text string) error {
	for _, note := range out.Notes {
		fmt.Fprintln(c.App.ErrWriter, "note:", note)
	}
	if wantsJSON(c) {
		report := bansReport{newChangeReport(""), out.Changed, out.Remaining}
		if out.Changed > 0 {
			report.add("%s", text)
		}
		return output.PrintJSON(c.App.Writer, report)
	}
	_, err := fmt.Fprintln(c.App.Writer, text)
	return err
}

func unbanCommand() *cli.Command {
	return &cli.Command{
		Name: "unban", Usage: "lift bans on all directors",
		UsageText: "drover unban [options] PREFIX...\ndrover unban [options] --list NAME",
		Description: prefixArg + " It lifts the bans within PREFIX. Without --reason, the exit status is 1 if a wider ban or a block list " +
			"still applies; never_ban in the specification exempts clients from those.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "service", Usage: "only the bans for the service `NAME`"},
			&cli.StringFlag{Name: "reason", Usage: "only the bans with the reason `TEXT`"},
			&cli.StringFlag{Name: "list", Usage: "remove the block list `NAME`"},
			cmdline.DirectorFlag, resultFlag,
		},
		Action: cmdline.WithArguments(0, math.MaxInt, func(c *cli.Context) error {
			if err := checkNamed(c, "service", "list", "reason"); err != nil {
				return err
			}
			if c.IsSet("list") == c.Args().Present() {
				return cmdline.UsageErrorf(c, "expected either prefixes, or --list NAME")
			}
			return connect.WithDirector(c, unbanAction)
		}),
	}
}

func unbanAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	out, err := api.LiftBans.Call(ctx, d, api.UnbanRequest{Prefixes: c.Args().Slice(), List: c.String("list"), Service: c.String("service"),
		Reason: c.String("reason"), Who: connect.User()})
	if err != nil {
		return err
	}
	text := "Lifted the ban of " + countPrefixes(out.Changed) + "."
	if out.Changed == 0 {
		text = "There is no such ban; nothing has changed."
	}
	if err := printBansChanged(c, out, text); err != nil {
		return err
	}
	for i := range out.Remaining {
		fmt.Fprintln(c.App.ErrWriter, "still in force:", clienttext.DescribeBan(&out.Remaining[i], time.Now()))
	}
	if len(out.Remaining) > 0 && !c.IsSet("reason") {
		return cli.Exit("", 1)
	}
	return nil
}

func bansCommand() *cli.Command {
	return &cli.Command{
		Name: "bans", Usage: "list the banned clients and the block lists",
		UsageText: "drover bans [-o FORMAT] [--director ADDRESS]",
		Flags:     []cli.Flag{cmdline.DirectorFlag, output.OutputFlag},
		Action: connect.Action(0, 0, func(ctx context.Context, c *cli.Context, d *api.Client) error {
			bans, err := api.GetBans.Call(ctx, d)
			if err != nil {
				return err
			}
			if done, err := output.PrintAs(c.App.Writer, c.String("output"), bans); done {
				return err
			}
			return clients.WriteBans(c.App.Writer, bans, time.Now())
		}),
	}
}
