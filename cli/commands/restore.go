package commands

import (
	"cmp"
	"context"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/internal/cmdline"
)

func restoreCommand() *cli.Command {
	return &cli.Command{
		Name: "restore", Usage: "apply a specification that drover save printed",
		UsageText:   "drover restore [--if-version VERSION] [--dry-run] [--message TEXT] [--director ADDRESS] [FILE]",
		Description: "Like drover apply --end-drains: only the drains in FILE remain. It reads standard input if FILE is omitted.",
		Flags:       cmdline.Join(editFlags, []cli.Flag{absentFlag}),
		Action:      connect.Action(0, 1, restoreAction),
	}
}

func restoreAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	input, err := readSpec(ctx, c, d, cmp.Or(c.Args().First(), "-"))
	if err != nil {
		return err
	}
	return applyInput(ctx, c, d, input, false)
}
