package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func certificatesCommand() *cli.Command {
	return &cli.Command{
		Name: "certificates", Usage: "show the distributor's certificates, or repeat failed orders",
		UsageText: "drover certificates [-o FORMAT] [--socket PATH]\ndrover certificates --retry [--force] [--socket PATH] [NAME]\n" +
			"drover certificates --new-account [--socket PATH]",
		Description: "Lists the certificates of the distributor on this host, and the state of its ACME orders. --retry repeats the " +
			"failed order of NAME, or all failed orders, without waiting for the next attempt. In a cluster, it affects all distributors. " +
			"--retry --force NAME also replaces a valid certificate and its key, such as after a leak. --new-account deactivates " +
			"the ACME accounts for good, and registers new ones for all distributors; certificates stay.",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "retry", Usage: "repeat failed orders now"},
			&cli.BoolFlag{Name: "force", Usage: "with --retry, even if the ACME server has asked to wait, or NAME has a valid certificate"},
			&cli.BoolFlag{Name: "new-account", Usage: "replace the ACME accounts, such as after a leak"},
			&cli.StringFlag{Name: "socket", Value: distconf.DefaultSocket, Usage: "connect to the distributor at `PATH`"},
			output.OutputFlag,
		},
		Action: connect.Action(0, 1, certificatesAction),
	}
}

func certificatesAction(ctx context.Context, c *cli.Context, _ *api.Client) error {
	d, err := api.NewDistributorClient(c.String("socket"))
	switch {
	case err != nil:
		return cli.Exit(err, 2)
	case c.Bool("retry") && c.Bool("new-account"):
		return cmdline.UsageErrorf(c, "run --new-account first, and then --retry")
	case c.Bool("retry"):
		return retryOrders(ctx, c, d)
	case c.Args().Present() || c.Bool("force"):
		return cmdline.UsageErrorf(c, "NAME and --force require --retry")
	case c.Bool("new-account"):
		return replaceAccounts(ctx, c, d)
	}
	list, err := api.GetCertificates.Call(ctx, d)
	if err != nil {
		return err
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), list); done {
		return err
	}
	return printCertificates(c.App.Writer, &list, time.Now())
}

func printCertificates(w io.Writer, list *api.Certificates, now time.Time) error {
	if len(list.Served)+len(list.Orders) == 0 {
		_, err := fmt.Fprintln(w, "no listener has certificates")
		return err
	}
	date := func(t time.Time) string {
		if t.IsZero() {
			return "-"
		}
		return t.Local().Format("2006-01-02 15:04")
	}
	var t output.Table
	t.Row("NAMES", "SOURCE", "EXPIRES", "NEXT ORDER", "REMARK")
	for _, x := range list.Served {
		if x.Source != "acme" {
			t.Row(strings.Join(x.Names, ","), x.Source, date(x.Expires), "-", map[bool]string{true: "expired", false: "-"}[now.After(x.Expires)])
		}
	}
	for _, x := range list.Orders {
		next := date(x.Next)
		if x.Ordering {
			next = "in progress"
		}
		t.Row(x.Name, "acme", date(x.Expires), next, cmp.Or(x.Error, "-"))
	}
	return t.Write(w)
}

func retryOrders(ctx context.Context, c *cli.Context, d *api.Client) error {
	out, err := api.RetryCertificates.Call(ctx, d, api.RetryOrders{Name: c.Args().First(), Force: c.Bool("force")})
	if err != nil {
		return err
	}
	report := newChangeReport("")
	for _, name := range out.Names {
		report.add("ordering %s", name)
	}
	done, err := output.PrintAs(c.App.Writer, c.String("output"), struct {
		changeReport
		*api.Retried
	}{report, out})
	switch {
	case done:
	case len(out.Names) > 0:
		_, err = fmt.Fprintf(c.App.Writer, "ordering %s; drover certificates shows the result\n", strings.Join(out.Names, ", "))
	case len(out.Waiting) == 0:
		_, err = fmt.Fprintln(c.App.Writer, "no failed order is waiting")
	}
	if len(out.Waiting) > 0 {
		return errors.New(strings.Join(out.Waiting, "; ") + " (--force ignores it)")
	}
	return err
}

func replaceAccounts(ctx context.Context, c *cli.Context, d *api.Client) error {
	out, err := api.ReplaceAccounts.Call(ctx, d, struct{}{})
	if err != nil {
		return err
	}
	report := newChangeReport("")
	for _, directory := range out.Directories {
		report.add("replaced the account at %s", directory)
	}
	done, err := output.PrintAs(c.App.Writer, c.String("output"), struct {
		changeReport
		*api.ReplacedAccounts
	}{report, out})
	if !done {
		_, err = fmt.Fprintf(c.App.Writer, "replaced the account at %s\n", strings.Join(out.Directories, ", "))
	}
	return err
}
