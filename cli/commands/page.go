package commands

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/internal/cmdline"
)

func pageCommand() *cli.Command {
	return &cli.Command{
		Name: "page", Usage: "print a link to the web page that allows changes there",
		UsageText: "drover page [--director ADDRESS]",
		Description: "The link works once, within 5 minutes, in a browser on this host. To use it on another machine, first open an SSH tunnel to the page's " +
			"port: ssh -L 9180:127.0.0.1:9180 DIRECTOR. The link allows all changes that the page offers, for at most 8 hours. The history " +
			"records changes with your name.",
		Flags: []cli.Flag{cmdline.DirectorFlag},
		Action: connect.BalancerAction(0, 0, func(ctx context.Context, c *cli.Context, d *api.Client) error {
			out, err := api.CreatePageLink.Call(ctx, d)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(c.App.Writer, out.URL)
			return err
		}),
	}
}
