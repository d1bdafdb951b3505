package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cli/initfiles"
	"github.com/drover-lb/drover/internal/cmdline"
)

var recipeFlags = []cli.Flag{
	&cli.StringFlag{Name: "recipe", Usage: "use the scheduler and the check of drover init for `PROTOCOL`: " +
		strings.Join(initfiles.RecipeNames(), ", ")},
	&cli.StringFlag{Name: "writes", Usage: "with --recipe for a database and --pool: `WHICH` members may get writes; must be all"},
	&cli.StringFlag{Name: "check", Usage: "the health `CHECK`: a type such as http, or YAML such as '{type: http, uri: /health}'"},
}

// newServices returns the services that drover service add creates from s, which has their key and name. options has the other options.
func newServices(ctx context.Context, c *cli.Context, d *api.Client, s spec.Service, options func(*spec.Service) error) (
	list []spec.Service, err error) {
	list = []spec.Service{s}
	if c.IsSet("recipe") {
		list, err = recipeServices(ctx, c, d, &s)
	} else if c.IsSet("writes") {
		err = cmdline.UsageErrorf(c, "--writes needs --recipe")
	}
	if err != nil {
		return nil, err
	}
	for i := range list {
		svc, name := &list[i], list[i].Name
		err := options(svc)
		if c.IsSet("recipe") { // its further services have suffixes
			svc.Name = name
		}
		if err == nil && c.IsSet("check") {
			err = setCheck(svc, c.String("check"))
		}
		if err != nil {
			return nil, cli.Exit(err, 2)
		}
	}
	return list, nil
}

func recipeServices(ctx context.Context, c *cli.Context, d *api.Client, s *spec.Service) ([]spec.Service, error) {
	q := initfiles.RecipeRequest{Recipe: c.String("recipe"), Key: s.Key, Name: s.Name + c.String("name"), Writes: c.String("writes")}
	if c.String("pool") != "none" {
		q.Pool = c.String("pool")
	}
	if q.Pool != "" {
		cluster, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
		if err != nil {
			return nil, err
		}
		for i := range cluster.Members {
			if a := cluster.Members[i].Agent; a != nil && a.InPool(q.Pool) {
				q.Members++
			}
		}
	}
	list, advice, err := q.Services()
	if err != nil {
		return nil, cmdline.UsageErrorf(c, "%v", err)
	}
	for line := range strings.Lines(advice) {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "note:", strings.TrimSpace(line))
	}
	return list, nil
}

// setCheck replaces the checks of a service without real servers by those in text, the value of the key checks in YAML.
func setCheck(svc *spec.Service, text string) error {
	if strings.TrimSpace(text) == "" || strings.ContainsAny(text, "\r\n") {
		return errors.New("--check must be one line, such as http or '{type: http, uri: /health}'")
	}
	bare := spec.Service{Name: "new", Service: svc.Service, Pool: svc.Pool}
	f, err := spec.ParseSpec("--check", fmt.Appendf(nil, "vips: []\nservices:\n%s    checks: %s\n", bare.Format(), text))
	if err != nil {
		return fmt.Errorf("--check %q is invalid: %w", text, edit.WithoutLines(err))
	}
	read := &f.Spec.Services[0]
	svc.Checks, svc.TimingOmitted, svc.Health = read.Checks, read.TimingOmitted, cmp.Or(svc.Health, read.Health)
	return nil
}
