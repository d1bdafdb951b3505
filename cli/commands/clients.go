package commands

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/clienttext"
	"github.com/drover-lb/drover/cli/clients"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

// explainClientAction implements drover explain --client.
func explainClientAction(c *cli.Context) error {
	client, err := netip.ParseAddr(c.String("client"))
	switch {
	case c.Args().Present():
		return cmdline.UsageErrorf(c, "--client covers all services: remove %q", c.Args().First())
	case err != nil:
		return cmdline.UsageErrorf(c, "--client (%q) must be one address, such as 203.0.113.7", c.String("client"))
	}
	return connect.WithDirector(c, func(ctx context.Context, c *cli.Context, d *api.Client) error {
		report, err := api.GetClient.Call(ctx, d, api.With("address", client.String()))
		if err != nil {
			return err
		}
		done, err := output.PrintAs(c.App.Writer, c.String("output"), report)
		if !done {
			err = output.WriteWrapped(c.App.Writer, clienttext.Explain(report, time.Now()))
		}
		return cmp.Or(err, clients.Missing(&report.Reading))
	})
}

// topClientsAction implements drover top --clients.
func topClientsAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	top, err := api.GetTopClients.Call(ctx, d)
	if err != nil {
		return err
	}
	done, err := output.PrintAs(c.App.Writer, c.String("output"), top)
	if !done {
		err = clients.WriteTop(c.App.Writer, top, c.Args().Slice())
	}
	return cmp.Or(err, clients.Missing(&top.Reading))
}
