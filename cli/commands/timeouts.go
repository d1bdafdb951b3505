package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

func timeoutsCommand() *cli.Command {
	return &cli.Command{
		Name: "timeouts", Usage: "show or set the timeouts of idle connections",
		UsageText: "drover timeouts [-o FORMAT] [--director ADDRESS] [TCP TCPFIN UDP]",
		Description: "Sets the timeouts of established TCP connections, of TCP connections after a FIN, and of UDP on all directors, in seconds as with ipvsadm " +
			"--set; 0 keeps the current value. They last until the host reboots; timeouts: in the specification makes them permanent.",
		Flags:  []cli.Flag{cmdline.DirectorFlag, output.OutputFlag},
		Action: connect.Action(0, 3, timeoutsAction),
	}
}

func timeoutsAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	if c.NArg() > 0 {
		return setTimeouts(ctx, c, d)
	}
	list, err := api.GetTimeouts.Call(ctx, d)
	if err != nil {
		return err
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), list); done {
		return err
	}
	return cmp.Or(printTimeouts(c.App.Writer, list), timeoutsError(list))
}

// timeoutsResult is the result for one director. The JSON of drover timeouts is a list, so each element has its own report.
type timeoutsResult struct {
	changeReport
	api.NodeTimeouts
}

func setTimeouts(ctx context.Context, c *cli.Context, d *api.Client) error {
	want, err := timeoutsArguments(c)
	if err != nil {
		return err
	}
	cluster, err := clusterBefore(ctx, c, d)
	if err != nil {
		return err
	}
	text := c.String("output") == "text"
	var before []api.NodeTimeouts
	if !text {
		before, err = api.GetTimeouts.Call(ctx, d)
		if err != nil {
			return err
		}
	}
	after, err := api.SetTimeouts.Call(ctx, d, want)
	if err != nil {
		return err
	}
	if text {
		return cmp.Or(printTimeouts(c.App.Writer, after), timeoutsError(after))
	}
	results := []timeoutsResult{}
	for _, n := range after {
		report := newChangeReport(cluster.Spec.Version)
		if n.Error == "" && !slices.Contains(before, n) {
			report.add("timeouts are now tcp %ds, tcpfin %ds, udp %ds", n.TCP, n.TCPFin, n.UDP)
		}
		results = append(results, timeoutsResult{report, n})
	}
	_, err = output.PrintAs(c.App.Writer, c.String("output"), results)
	return cmp.Or(err, timeoutsError(after))
}

func timeoutsArguments(c *cli.Context) (t api.Timeouts, err error) {
	if c.NArg() != 3 {
		return t, cmdline.UsageErrorf(c, "expected three timeouts; 0 keeps the current value")
	}
	for i, to := range []*uint32{&t.TCP, &t.TCPFin, &t.UDP} {
		if _, err := fmt.Sscanf(c.Args().Get(i)+"\n", "%d\n", to); err != nil {
			return t, cmdline.UsageErrorf(c, "%q is not a number of seconds", c.Args().Get(i))
		}
	}
	if t == (api.Timeouts{}) {
		return t, cmdline.UsageErrorf(c, "at least one timeout must not be 0")
	}
	return t, nil
}

func printTimeouts(w io.Writer, list []api.NodeTimeouts) error {
	var t output.Table
	t.Row("DIRECTOR", "TCP", "TCPFIN", "UDP")
	for _, n := range list {
		if n.Error != "" {
			t.Row(n.Node, "FAILED: "+n.Error)
			continue
		}
		t.Row(cmp.Or(n.Node, "-"), fmt.Sprint(n.TCP), fmt.Sprint(n.TCPFin), fmt.Sprint(n.UDP))
	}
	return t.Write(w)
}

// timeoutsError returns an error if any director failed.
func timeoutsError(list []api.NodeTimeouts) error {
	failed := 0
	for _, n := range list {
		if n.Error != "" {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d directors failed", failed, len(list))
	}
	return nil
}
