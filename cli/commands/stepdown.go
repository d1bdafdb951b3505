package commands

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/cmdline"
)

func stepdownCommand() *cli.Command {
	return &cli.Command{
		Name: "stepdown", Usage: "move the VIPs from the active director to another one",
		UsageText: "drover stepdown [--group GROUP] [-o FORMAT] [--director ADDRESS]",
		Flags:     []cli.Flag{cmdline.DirectorFlag, groupFlag, resultFlag},
		Action: connect.Action(0, 0, func(ctx context.Context, c *cli.Context, d *api.Client) error {
			return handover(ctx, c, d, gossip.Handover{Group: c.String("group"), Why: "drover stepdown", By: connect.User()})
		}),
	}
}
