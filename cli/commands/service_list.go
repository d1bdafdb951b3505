package commands

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/ipvs"
)

const listHelp = "SERVICE can also be a real server. STATE is in, out, draining (no new connections, but some are left), drained, or for a service standby " +
	"(no director is active for its VIP). Connections are counted on the active director, while the counters of -o wide are totals of all " +
	"directors. drover explain SERVICE gives details."

func listServices(ctx context.Context, c *cli.Context, d *api.Client) error {
	return printList(ctx, c, d, c.Args().Slice(), c.String("output"))
}

// printList prints the named services, or all.
func printList(ctx context.Context, c *cli.Context, d *api.Client, names []string, format string) error {
	list, err := services.Fetch(ctx, d, names)
	if err != nil {
		return err
	}
	if c.Bool("out") {
		list.Services, list.Pools = services.OnlyOut(list.Services), services.OnlyOut(list.Pools)
	}
	if done, err := output.PrintAs(c.App.Writer, format, list); done {
		return err
	}
	list.Services = list.All()
	if format == output.AsName {
		for _, s := range list.Services {
			fmt.Fprintln(c.App.Writer, s.Name)
			for _, r := range s.Servers {
				fmt.Fprintf(c.App.Writer, "%s/%s\n", s.Name, r.Name)
			}
		}
		return nil
	}
	if len(list.Services) == 0 {
		text := "no services are defined"
		if c.Bool("out") {
			text = "all services and real servers are in"
		}
		_, err := fmt.Fprintln(c.App.Writer, text)
		return err
	}
	for _, node := range output.SortedKeys(list.Missing) {
		fmt.Fprintf(c.App.ErrWriter, "warning: without the counters of %s: %s\n", node, list.Missing[node])
	}
	return services.Print(c.App.Writer, list, format == output.AsWide, output.PaintFor(c), time.Now())
}

func showService(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, err := oneService(c)
	if err != nil {
		return err
	}
	name := ref.Name
	if ref.Key != (ipvs.Key{}) {
		name = ref.Key.String()
	}
	switch format := c.String("output"); format {
	case output.AsJSON, output.AsYAML:
		list, err := services.Fetch(ctx, d, []string{name})
		if err != nil {
			return err
		}
		_, err = output.PrintAs(c.App.Writer, format, list.All()[0])
		return err
	}
	doc, err := api.GetSpecification.Call(ctx, d)
	if err != nil {
		return err
	}
	f, err := spec.ParseSpec("the specification in force", []byte(doc.Content))
	if err != nil {
		return err
	}
	s, err := ref.Find(&f.Spec)
	if err != nil {
		return err
	}
	if c.String("output") == output.AsName {
		_, err := fmt.Fprintln(c.App.Writer, s.Name)
		return err
	}
	if err := output.ProtectSecretsOf(c.App.Writer, "services:\n"+string(s.Format())); err != nil {
		return err
	}
	return output.WriteDocument(c.App.Writer, s.Format())
}
