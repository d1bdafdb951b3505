package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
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
	fetch, err := progressSource(ctx, d, drains.Request{Service: ref, One: one, Server: server})
	if err != nil {
		return err
	}
	for {
		p, err := fetch()
		if err != nil && ctx.Err() == nil {
			return err
		}
		if p.Text != "" && p.Text != last {
			_, _ = fmt.Fprintln(textWriter(c), p.Text)
			last = p.Text
		}
		switch p.State {
		case api.Expired:
			return errors.New("the deadline has passed with connections left")
		case api.Drained:
			return nil
		}
		select {
		case <-time.After(drainPoll):
		case <-ctx.Done():
			if c.Context.Err() != nil { // interrupted
				wait = time.Since(start).Round(100 * time.Millisecond)
			}
			return fmt.Errorf("not drained after %s: %s; the drain continues, and drover explain %s shows its progress", wait,
				cmp.Or(last, "no director reports any progress"), strings.Trim(server.String(), `"`))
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

// progressSource returns a function that fetches the progress of a drain. On the socket, it only uses routes that all versions have.
func progressSource(ctx context.Context, d *api.Client, q drains.Request) (func() (api.DrainProgress, error), error) {
	if d.Remote() {
		in := serverDrain(q)
		path := "/v1/servers/drain?" + url.Values{"service": {in.Service}, "server": {in.Server}}.Encode()
		return func() (p api.DrainProgress, err error) {
			err = d.Do(ctx, "GET", path, nil, &p)
			return p, err
		}, nil
	}
	inForce, err := specificationOf(ctx, d)
	return func() (api.DrainProgress, error) {
		list, err := d.Services(ctx)
		if err != nil {
			return api.DrainProgress{}, err
		}
		cluster, err := fetchCluster(ctx, d)
		if err != nil {
			return api.DrainProgress{}, err
		}
		return q.Progress(inForce, list, cluster).DrainProgress, nil
	}, err
}

// serverDrain returns the service and the server of a request in the form of the API.
func serverDrain(q drains.Request) api.ServerDrain {
	in := api.ServerDrain{Service: q.Service.Name, Server: q.Server.Name, Weight: q.Weight}
	if q.Service.Key != (ipvs.Key{}) {
		in.Service = q.Service.Key.String()
	}
	if q.Server.Addr.IsValid() {
		in.Server = q.Server.String()
	}
	return in
}

// requestRemoteDrain has the director edit the specification, which most roles may not read.
func requestRemoteDrain(ctx context.Context, c *cli.Context, d *api.Client, q drains.Request) error {
	in, path := serverDrain(q), "/v1/servers/drain"
	if q.End {
		path = "/v1/servers/undrain"
	}
	if q.One && in.Service == "" {
		return cmdline.UsageErrorf(c, "SERVICE is empty")
	}
	if c.IsSet("deadline") {
		in.Deadline = new(c.Duration("deadline").Seconds())
	}
	if c.IsSet("then") {
		in.Then = c.String("then")
	}
	in.What, in.IfVersion, in.DryRun, in.AllowOutage = whatFor(c), c.String("if-version"), c.Bool("dry-run"), c.Bool("allow-outage")
	var out api.Changed
	if err := d.Do(ctx, "POST", path, in, &out); err != nil {
		return err
	}
	return reportChange(c, &out, false)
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
	if d.Remote() {
		return requestRemoteDrain(ctx, c, d, q)
	}
	cluster, err := fetchCluster(ctx, d)
	if err != nil {
		return err
	}
	var doc *api.Document
	if q.End {
		if doc, err = d.Document(ctx); err != nil {
			return err
		}
	}
	how, err := q.Edit(ctx, d, cluster.Members, doc)
	if err != nil {
		return err
	}
	return suggestServer(ctx, d, q.Server, change(ctx, c, d, how))
}

// fetchCluster returns the state of the cluster. It is empty for a standalone director of an earlier version.
func fetchCluster(ctx context.Context, d *api.Client) (*api.Cluster, error) {
	cluster := new(api.Cluster)
	err := d.Do(ctx, "GET", "/v1/cluster", nil, cluster)
	if isStandalone(err) {
		return cluster, nil
	}
	return cluster, err
}
