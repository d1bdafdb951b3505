package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

type clientAction = func(context.Context, *cli.Context, *api.Client) error

// orDistributor returns the action of drover server drain or undrain: atDirector, unless the daemon is a distributor.
func orDistributor(atDirector clientAction) clientAction {
	return func(ctx context.Context, c *cli.Context, d *api.Client) error {
		var list []api.PoolDrain
		if d.Do(ctx, "GET", "/v1/drains", nil, &list) != nil {
			return atDirector(ctx, c, d)
		}
		return drainAtDistributor(ctx, c, d)
	}
}

// drainRequest reads the command line for a distributor.
func drainRequest(c *cli.Context) (q api.DrainRequest, err error) {
	ref, _, server, err := serverOf(c)
	if err != nil {
		return q, err
	}
	if _, err := drainOptions(c); err != nil {
		return q, err
	}
	switch wait := c.Duration("wait"); {
	case ref.Key != ipvs.Key{}:
		return q, cmdline.UsageErrorf(c, "a distributor has pools instead of services: write the name of the pool")
	case c.String("then") == spec.DrainRemove || c.IsSet("weight") || c.IsSet("if-version"):
		return q, cmdline.UsageErrorf(c, "--then remove, --weight and --if-version need a director: edit the file of the distributor instead")
	case c.IsSet("wait") && (wait < time.Second || wait > spec.MaxDrain || c.Bool("dry-run")):
		return q, cmdline.UsageErrorf(c, "wait (%s) must be between 1s and %s, and cannot be combined with --dry-run", wait, spec.MaxDrain)
	}
	q = api.DrainRequest{
		Pool: ref.Name, Server: server.Name, End: c.Command.Name == "undrain", Deadline: c.Duration("deadline").Seconds(),
		DryRun: c.Bool("dry-run"), AllowOutage: c.Bool("allow-outage"), Who: cmdline.User(),
	}
	if server.Addr.IsValid() {
		q.Server = server.String()
	}
	return q, nil
}

func drainAtDistributor(ctx context.Context, c *cli.Context, d *api.Client) error {
	q, err := drainRequest(c)
	if err != nil {
		return err
	}
	var out api.DrainResult
	start := func(ctx context.Context) error {
		if err := d.Do(ctx, "POST", "/v1/drains", q, &out); err != nil {
			return err
		}
		return printDrainResult(c, &out)
	}
	if !c.IsSet("wait") {
		return start(ctx)
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, c.Duration("wait"))
	defer cancel()
	if err := awaitPermission(ctx, c, start); err != nil {
		return err
	}
	return awaitPoolDrains(ctx, c, d, out.Servers)
}

// awaitPoolDrains waits until real servers, given as POOL/SERVER, are drained, and prints each change in their progress.
func awaitPoolDrains(ctx context.Context, c *cli.Context, d *api.Client, servers []string) error {
	progress, last := textWriter(c), ""
	for {
		if list, err := d.Services(ctx); err != nil { // the socket is missing briefly during an upgrade
			last = cmp.Or(last, err.Error())
		} else {
			text, states := poolDrainProgress(list, servers)
			if text != last {
				_, _ = fmt.Fprintln(progress, text)
			}
			switch last = text; {
			case states[api.In]:
				return errors.New("the drain has been ended")
			case states[api.Expired]:
				return errors.New("the deadline has passed with connections left")
			case !states[api.Draining]:
				return nil
			}
		}
		select {
		case <-time.After(drainPoll):
		case <-ctx.Done():
			return fmt.Errorf("not drained after %s: %s; the drain continues, and drover explain shows its progress", c.Duration("wait"), last)
		}
	}
}

// poolDrainProgress describes the drains of real servers, and returns the set of their states. A server without a drain has state In.
func poolDrainProgress(list *api.Services, servers []string) (text string, states map[string]bool) {
	var parts []string
	states = map[string]bool{}
	for i := range list.Services {
		for j := range list.Services[i].Servers {
			x := &list.Services[i].Servers[j]
			name := list.Services[i].Name + "/" + x.Name
			if !slices.ContainsFunc(servers, func(s string) bool { return name == s || strings.HasPrefix(name, s+"/") }) {
				continue
			}
			drain := cmp.Or(x.Drain, &api.Drain{State: api.In})
			parts, states[drain.State] = append(parts, name+" "+drain.Predicate()), true
		}
	}
	return strings.Join(parts, "; "), states
}

func printDrainResult(c *cli.Context, out *api.DrainResult) error {
	if wantsJSON(c) {
		changes := []string{}
		if out.Modified {
			changes = out.Effects
		}
		return output.PrintJSON(c.App.Writer, struct {
			*api.DrainResult
			Version string   `json:"version"` // empty: a standalone distributor has no versions
			Changes []string `json:"changes"`
		}{DrainResult: out, Changes: changes})
	}
	for _, text := range out.Warnings {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "warning:", text)
	}
	for _, text := range out.Effects {
		if out.DryRun {
			text += " (dry run)"
		}
		if _, err := fmt.Fprintln(c.App.Writer, text); err != nil {
			return err
		}
	}
	return nil
}
