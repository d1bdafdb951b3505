package commands

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/ipvs"
)

func zeroCommand() *cli.Command {
	return &cli.Command{
		Name: "zero", Usage: "reset the counters on all directors",
		UsageText:   "drover zero [options] [SERVICE]",
		Description: serviceArg + " Without SERVICE, it resets the counters of all services.",
		Flags:       cmdline.Join(keyFlags, []cli.Flag{cmdline.DirectorFlag, resultFlag}),
		Action:      connect.Action(0, 1, zeroAction),
	}
}

// serviceArgument returns the service that the command line names, "" if none.
func serviceArgument(c *cli.Context) (string, error) {
	k, err := keyOf(c)
	switch {
	case err != nil:
		return "", err
	case k != (ipvs.Key{}) && c.NArg() > 0:
		return "", cmdline.UsageErrorf(c, "%q and %s both name a service", c.Args().First(), k)
	case k != (ipvs.Key{}):
		return k.String(), nil
	}
	if ap, err := netip.ParseAddrPort(c.Args().First()); err == nil {
		return (ipvs.Key{Family: ipvs.FamilyOf(ap.Addr()), Protocol: ipvs.TCP, Addr: ap.Addr(), Port: ap.Port()}).String(), nil
	}
	return c.Args().First(), nil
}

func zeroAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	name, err := serviceArgument(c)
	if err != nil {
		return err
	}
	before, err := clusterBefore(ctx, c, d)
	if err != nil {
		return err
	}
	out, err := api.ResetCounters.Call(ctx, d, api.Zero{Service: name})
	if err != nil {
		return err
	}
	if wantsJSON(c) {
		report := newChangeReport(before.Spec.Version)
		for _, node := range out.Done {
			report.add("%s: reset the counters of %s", cmp.Or(node, before.Node), cmp.Or(name, "all services"))
		}
		err = output.PrintJSON(c.App.Writer, struct {
			changeReport
			*api.Zeroed
		}{report, out})
	}
	for _, node := range output.SortedKeys(out.Failed) {
		fmt.Fprintf(c.App.ErrWriter, "drover: failed on %s: %s\n", node, out.Failed[node])
	}
	if len(out.Failed) > 0 {
		return cli.Exit("", 1)
	}
	return err
}
