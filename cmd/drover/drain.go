package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
	"github.com/drover-lb/drover/cmd/internal/drains"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
	"github.com/drover-lb/drover/ipvs"
)

func drainServer(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, one, server, err := serverOf(c)
	if err != nil {
		return err
	}
	policy, err := drainOptions(c)
	if err != nil {
		return err
	}
	wait := c.Duration("wait")
	if c.IsSet("wait") && (wait < time.Second || wait > spec.MaxDrain) {
		return cmdline.UsageErrorf(c, "wait (%s) must be between 1s and %s", wait, spec.MaxDrain)
	}
	if wait > 0 && c.Bool("dry-run") {
		return cmdline.UsageErrorf(c, "--wait and --dry-run exclude each other: there is nothing to wait for")
	}
	start := func(ctx context.Context) error {
		return requestDrain(ctx, c, d, drains.Request{Service: ref, One: one, Server: server, Policy: policy})
	}
	if wait == 0 {
		return start(ctx)
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, wait)
	defer cancel()
	if err := awaitPermission(ctx, c, start); err != nil {
		return err
	}
	return awaitDrain(ctx, c, d, ref, one, server)
}

// awaitPermission calls start until min_servers permits the drain, or ctx ends. Parallel deployments thus drain their servers one
// after another.
func awaitPermission(ctx context.Context, c *cli.Context, start func(context.Context) error) error {
	for waiting := false; ; {
		attempt, cancel := cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout) // not ctx: its end would leave the outcome unknown
		err := start(attempt)
		cancel()
		var refused *api.Error
		if !errors.As(err, &refused) {
			return err
		}
		limited := refused.Status == http.StatusPreconditionFailed
		if !limited && (!refused.Conflict() || c.IsSet("if-version")) {
			return err
		}
		if limited && !waiting {
			waiting = true
			fmt.Fprintln(c.App.ErrWriter, "waiting until min_servers permits the drain")
		}
		select {
		case <-time.After(drainPoll + rand.N(drainPoll)):
		case <-ctx.Done():
			return fmt.Errorf("the drain has not started: %w", err)
		}
	}
}

// drainOptions reads the drain options. The service's own settings apply to those that are not given.
func drainOptions(c *cli.Context) (func(*spec.DrainPolicy), error) {
	deadline, then := c.Duration("deadline"), c.String("then")
	if c.IsSet("deadline") && (deadline < 0 || deadline > spec.MaxDrain) {
		return nil, cmdline.UsageErrorf(c, "deadline (%s) must be between 0s (no deadline) and %s", deadline, spec.MaxDrain)
	}
	if c.IsSet("then") && then != spec.DrainKeep && then != spec.DrainRemove {
		return nil, cmdline.UsageErrorf(c, "then (%q) must be %s or %s", then, spec.DrainKeep, spec.DrainRemove)
	}
	return func(p *spec.DrainPolicy) {
		if c.IsSet("deadline") {
			p.Deadline = deadline
		}
		if c.IsSet("then") {
			p.Remove = then == spec.DrainRemove
		}
	}, nil
}

// drainPoll is how often the director is queried for the progress of a drain: as often as it counts the connections.
const drainPoll = 500 * time.Millisecond

// awaitDrain waits until a real server is drained, and prints each change in its progress.
func awaitDrain(ctx context.Context, c *cli.Context, d *api.Client, ref edit.Ref, one bool, server edit.ServerRef) error {
	start, last, wait := time.Now(), "", c.Duration("wait")
	inForce, err := specificationOf(ctx, d)
	if err != nil {
		return err
	}
	members, err := clusterMembers(ctx, d)
	if err != nil {
		return err
	}
	aliases := drains.FindAliases(inForce, members, server)
	names := append(drains.DistributorNames(&inForce.Distribution, members, server), aliases.Pools...)
	progress := textWriter(c)
	for {
		var list api.Services
		err := d.Do(ctx, "GET", "/v1/services", nil, &list)
		if err != nil && ctx.Err() == nil {
			return err
		}
		if err == nil {
			text, open, expired := drainProgress(&list, ref, one, server, aliases)
			var cluster api.Cluster
			if !one && d.Do(ctx, "GET", "/v1/cluster", nil, &cluster) == nil {
				if more, busy := drains.Progress(&cluster, names); more != "" {
					text, open = strings.TrimPrefix(text+"; "+more, "; "), open || busy
				}
			}
			if text != "" && text != last {
				fmt.Fprintln(progress, text)
				last = text
			}
			if expired {
				return errors.New("the deadline has passed with connections left")
			}
			if text != "" && !open {
				return nil
			}
		}
		select {
		case <-time.After(drainPoll):
		case <-ctx.Done():
			if c.Context.Err() != nil { // interrupted
				wait = time.Since(start).Round(100 * time.Millisecond)
			}
			return fmt.Errorf("not drained after %s: %s (the drain continues; drover explain %s shows its progress)", wait, cmp.Or(last, "no director reports any progress"), strings.Trim(server.String(), `"`))
		}
	}
}

// specificationOf returns the specification in force.
func specificationOf(ctx context.Context, d *api.Client) (*spec.Spec, error) {
	doc, err := d.Document(ctx)
	if err != nil {
		return nil, err
	}
	f, err := spec.ParseSpec("the specification in force", []byte(doc.Content))
	if err != nil {
		return nil, err
	}
	return &f.Spec, nil
}

// drainProgress returns the progress of a real server's drain, "" if it is not known yet.
func drainProgress(list *api.Services, ref edit.Ref, one bool, server edit.ServerRef,
	aliases drains.Aliases) (text string, open, expired bool) {
	var parts []string
	named := func(s api.Service) bool {
		return s.Service == ref.Key.String() || s.Name == ref.Name || s.Service == ref.Name
	}
	one = one && slices.ContainsFunc(list.Services, named) // otherwise it was selected by address and port
	for i := range list.Services {
		s := &list.Services[i]
		if one && !named(*s) {
			continue
		}
		for j := range s.Servers {
			x := &s.Servers[j]
			at := edit.ParseServer(x.Server)
			addressed := at.Addr == server.Addr && (server.Port == 0 || at.Port == server.Port)
			if x.Drain == nil || x.Name != server.Name && !addressed && !aliases.Has(s.Service, x.Name) {
				continue
			}
			parts = append(parts, fmt.Sprintf("%s/%s: %s: %s", s.Name, x.Name, x.Drain.State, x.Drain.Text))
			open = open || x.Drain.State == api.Draining
			expired = expired || x.Drain.State == api.Expired
		}
	}
	return strings.Join(parts, "; "), open, expired
}

func undrainServer(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, one, server, err := serverOf(c)
	if err != nil {
		return err
	}
	weight, given, err := number(c, "weight", ipvs.MaxWeight)
	if err != nil {
		return err
	}
	if given && weight == 0 {
		return cmdline.UsageErrorf(c, "weight must not be 0: a drained server has weight 0 already")
	}
	return requestDrain(ctx, c, d, drains.Request{Service: ref, One: one, Server: server, End: true, Weight: weight})
}

// requestDrain starts or ends a drain in the specification.
func requestDrain(ctx context.Context, c *cli.Context, d *api.Client, q drains.Request) error {
	members, err := clusterMembers(ctx, d)
	if err != nil {
		return err
	}
	var doc *api.Document
	if q.End {
		if doc, err = d.Document(ctx); err != nil {
			return err
		}
	}
	how, err := q.Edit(ctx, d, members, doc)
	if err != nil {
		return err
	}
	return suggestServer(ctx, d, q.Server, change(ctx, c, d, how))
}

// clusterMembers returns the nodes of the cluster; none for a standalone director of an earlier version.
func clusterMembers(ctx context.Context, d *api.Client) ([]api.Member, error) {
	var cluster api.Cluster
	err := d.Do(ctx, "GET", "/v1/cluster", nil, &cluster)
	if isStandalone(err) {
		return nil, nil
	}
	return cluster.Members, err
}
