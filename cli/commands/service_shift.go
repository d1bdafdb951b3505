package commands

import (
	"context"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/internal/cmdline"
)

func shiftCommand() *cli.Command {
	return &cli.Command{
		Name: "shift", Usage: "change the shares of the pools of a service",
		UsageText: "drover service shift [options] SERVICE POOL=PERCENT...",
		Description: "A share is the part of the new clients that the members of a pool get together. The shares must add up to 100; " +
			"if one pool is not named, it gets the rest. A pool that the service lacks is added. A share of 0 drains a pool. " +
			"Shares between 0 and 100 need the scheduler wrr or mh.\n\n" + editHelp,
		Flags: []cli.Flag{cmdline.DirectorFlag, dryRunFlag, verifyFlag, outageFlag, cmdline.Option(changeFlags, "if-version"),
			cmdline.Option(changeFlags, "message"), resultFlag},
		Action: connect.Action(2, 1+spec.MaxShares, shiftShares),
	}
}

func shiftShares(ctx context.Context, c *cli.Context, d *api.Client) (err error) {
	q := api.Shift{Service: c.Args().First(), Shares: make(map[string]int), IfVersion: c.String("if-version"), DryRun: c.Bool("dry-run"),
		AllowOutage: c.Bool("allow-outage"), Who: connect.User(), What: whatFor(c)}
	for _, arg := range c.Args().Tail() {
		pool, text, _ := strings.Cut(arg, "=")
		percent, err := strconv.ParseUint(strings.TrimSuffix(text, "%"), 10, 8)
		if err != nil || percent > 100 || pool == "" {
			return cmdline.UsageErrorf(c, "%q must be a pool with a whole percentage between 0 and 100, such as green=5", arg)
		}
		if _, twice := q.Shares[pool]; twice {
			return cmdline.UsageErrorf(c, "the pool %s is named twice", pool)
		}
		q.Shares[pool] = int(percent)
	}
	q.VerifySeconds, err = prepareVerification(ctx, c, d)
	if err != nil {
		return err
	}
	out, err := api.ShiftShares.Call(ctx, d, q)
	if err != nil {
		return err
	}
	return reportVerified(c, d, out)
}
