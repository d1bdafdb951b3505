package commands

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/internal/cmdline"
)

func explainCommand() *cli.Command {
	return &cli.Command{
		Name: "explain", Usage: "explain why a service or real server is in or out, and what to do",
		UsageText: "drover explain [-o FORMAT] [--director ADDRESS] SERVICE|VIP|POOL|[SERVICE] SERVER\n" +
			"drover explain [-o FORMAT] [--director ADDRESS] --client ADDRESS\ndrover explain [-o FORMAT] --self",
		Description: "SERVICE is a name, or an address with a port. A VIP selects all services at that address, and POOL a pool of the distributors. SERVER is a " +
			"name or an address; SERVICE/SERVER works, too.",
		Flags: []cli.Flag{cmdline.DirectorFlag, output.OutputFlag, selfFlag,
			&cli.StringFlag{Name: "client", Usage: "show the real servers of the client at `ADDRESS`, and any list or ban that refuses it"}},
		Action: func(c *cli.Context) error {
			if c.IsSet("client") {
				return explainClientAction(c)
			}
			return connect.BalancerAction(0, 2, explainAction)(c)
		},
	}
}

func explainAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	switch {
	case c.Bool("self") && c.NArg() > 0:
		return cmdline.UsageErrorf(c, "--self takes no arguments")
	case c.Bool("self"):
		return explainSelf(ctx, c, d)
	case c.NArg() == 0:
		return cmdline.UsageErrorf(c, "an argument is missing")
	}
	text := strings.Join(c.Args().Slice(), "/")
	list, err := d.QueryServices(ctx, api.ServiceQuery{Name: text, ActiveOnly: forPeople(c)})
	if err == nil && len(list.Services) == 0 && len(services.FindPools(list.Pools, text)) == 0 { // the error needs all names
		list, err = d.QueryServices(ctx, api.ServiceQuery{ActiveOnly: true})
	}
	if err != nil {
		return err
	}
	found, err := services.Find(list, text)
	pools := services.FindPools(list.Pools, text)
	if err != nil && len(pools) == 0 {
		if _, invalid := netip.ParseAddr(text); invalid == nil {
			err = fmt.Errorf("%w; for a client, use drover explain --client %s", err, text)
		}
		return explainVIP(ctx, c, d, list, text, err)
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), append(found, pools...)); done {
		return err
	}
	return output.WriteWrapped(c.App.Writer,
		services.Explain(found, output.PaintFor(c), time.Now())+services.ExplainLocalClients(found, text)+services.ExplainDistributed(pools))
}

// explainSelf explains the real servers on the host of an agent.
func explainSelf(ctx context.Context, c *cli.Context, d *api.Client) error {
	list, err := api.GetServices.Call(ctx, d)
	if err != nil {
		return err
	}
	if len(list.All()) == 0 {
		return errors.New("no service or pool has this host: drover status shows its pools, and drover service list on a director theirs")
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), list.All()); done {
		return err
	}
	return output.WriteWrapped(c.App.Writer,
		services.Explain(list.Services, output.PaintFor(c), time.Now())+services.ExplainDistributed(list.Pools))
}

// explainVIP explains a VIP without a service. It returns notFound if text is no VIP, or if the VIP has services on other ports.
func explainVIP(ctx context.Context, c *cli.Context, d *api.Client, list *api.Services, text string, notFound error) error {
	cluster, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
	if err != nil {
		return notFound
	}
	group, vip := services.FindGroup(cluster, text)
	if group == nil {
		return notFound
	}
	if _, err := services.Find(list, vip); err == nil {
		return notFound
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), group); done {
		return err
	}
	return output.WriteWrapped(c.App.Writer, services.ExplainVIP(cluster, group, vip))
}
