package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/textfile"
)

// Options apply to any change. The zero value is valid.
type Options struct {
	_ extensible
	// IfVersion makes the change fail with status 409 unless this version is in force; "none" if there must be no specification yet.
	IfVersion string
	Message   string // for the history
	DryRun    bool   // only return the effects
	// AllowRejection makes [Client.Apply] store a specification even if distributors or agents would reject it.
	AllowRejection bool
	// AllowOutage lifts min_servers, and turns the refusals of [Client.ApplyAndVerify] into warnings. It needs the role admin.
	AllowOutage bool
}

func (o *Options) drainOf(service, server string) admin.ServerDrain {
	return admin.ServerDrain{Service: service, Server: server, What: o.Message, IfVersion: o.IfVersion, DryRun: o.DryRun,
		AllowOutage: o.AllowOutage}
}

// Result describes a change that has been made, or would be made after a dry run.
type Result struct {
	_       extensible
	Changed bool
	Version string   // in force after the change; "" for a dry run
	Changes []string // the differences, for people
	// Warnings are for people. They include services without enough real servers, and directors that cannot use the specification.
	Warnings []string
	// Rejected has the distributors and agents that reject the specification although it is stored.
	Rejected []string
	// NotObserved describes the parts of a change for which [Client.ApplyAndVerify] had no evidence, such as a service without clients.
	NotObserved []string

	verification *admin.Verification
}

// Apply replaces the specification with YAML text, like drover apply: drains continue. It needs the role admin.
func (c *Client) Apply(ctx context.Context, specification []byte, o Options) (*Result, error) {
	return c.apply(ctx, specification, 0, o)
}

func (c *Client) apply(ctx context.Context, specification []byte, verify time.Duration, o Options) (*Result, error) {
	text, err := textfile.Decode(specification) // encoding/json would replace invalid bytes
	if err != nil {
		return nil, fmt.Errorf("invalid specification: %w", err)
	}
	in := admin.Change{Content: string(text), KeepDrains: true, What: o.Message, IfVersion: o.IfVersion, DryRun: o.DryRun,
		AllowRejection: o.AllowRejection, AllowOutage: o.AllowOutage, VerifySeconds: verify.Seconds()}
	return c.change(ctx, http.MethodPut, "/v1/spec", in, o.DryRun)
}

// Specification is the specification in force.
type Specification struct {
	_       extensible
	Content string `json:"content"` // YAML, including drains and secrets
	Version string `json:"version"` // for [Options].IfVersion; "none" before the first change, and on a standalone director
}

// Specification returns the specification, like drover save. It needs the role admin.
func (c *Client) Specification(ctx context.Context) (*Specification, error) {
	out := &Specification{Version: "none"}
	if err := c.do(ctx, http.MethodGet, "/v1/spec", false, nil, out); err != nil {
		return nil, err
	}
	return out, nil
}

// Rollback restores a version while drains continue, or undoes the latest change if version is "", even if that is a drain. Set
// [Options].IfVersion to the version of your change, so that it cannot undo another user's. It needs the role operator or admin.
func (c *Client) Rollback(ctx context.Context, version string, o Options) (*Result, error) {
	in := admin.Revert{Version: version, KeepDrains: version != "", What: o.Message, IfVersion: o.IfVersion, DryRun: o.DryRun,
		AllowOutage: o.AllowOutage}
	return c.change(ctx, http.MethodPost, "/v1/rollback", in, o.DryRun)
}

// Drain stops new connections to a real server, given by its name or address. If service is "", it applies to all services and pools of
// distributors that have the server. It does not wait for established connections; see [Client.AwaitDrain].
func (c *Client) Drain(ctx context.Context, service, server string, o Options) (*Result, error) {
	return c.drain(ctx, &admin.Drain{ServerDrain: o.drainOf(service, server)})
}

// Undrain ends a drain. A server that is in service stays unchanged.
func (c *Client) Undrain(ctx context.Context, service, server string, o Options) (*Result, error) {
	return c.drain(ctx, &admin.Drain{ServerDrain: o.drainOf(service, server), End: true})
}

// drain sends a drain, and repeats it for up to requestTimeout while the daemon is busy with others, or after a failover.
func (c *Client) drain(ctx context.Context, q *admin.Drain) (*Result, error) {
	for end := time.Now().Add(requestTimeout); ; {
		out, err := c.change(ctx, http.MethodPost, q.Path(), q.ServerDrain, q.DryRun)
		if e, ok := errors.AsType[*Error](err); !ok || !e.repeatable || time.Now().After(end) {
			return out, err
		}
		select {
		case <-time.After(admin.DrainPoll):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// AwaitDrain waits until a drained server has no connections left. It fails if the server is not being drained, or the deadline of the
// drain passes. ctx limits the wait.
func (c *Client) AwaitDrain(ctx context.Context, service, server string) error {
	return c.await(ctx, admin.DrainTarget{Service: service, Server: server}, false)
}

// AwaitUndrain waits until a server gets new connections again. ctx limits the wait.
func (c *Client) AwaitUndrain(ctx context.Context, service, server string) error {
	return c.await(ctx, admin.DrainTarget{Service: service, Server: server}, true)
}

func (c *Client) await(ctx context.Context, t admin.DrainTarget, end bool) error {
	var p admin.DrainProgress
	err := admin.AwaitDrain(ctx, end, func() (*admin.DrainProgress, error) {
		return &p, c.do(ctx, http.MethodGet, "/v1/servers/drain?"+t.Query(), false, nil, &p)
	})
	if err != nil && p.Text != "" {
		return fmt.Errorf("%w: %s", err, p.Text)
	}
	return err
}

// change sends a change, and converts its result.
func (c *Client) change(ctx context.Context, method, path string, in any, dryRun bool) (*Result, error) {
	var out admin.Changed
	if err := c.do(ctx, method, path, !dryRun, in, &out); err != nil {
		return nil, err
	}
	warnings := slices.Concat(out.Warnings, out.Outages, slices.Sorted(maps.Values(out.Lacking)))
	for _, node := range slices.Sorted(maps.Keys(out.Unfit)) {
		warnings = append(warnings, node+" cannot use the specification: "+out.Unfit[node])
	}
	result := &Result{Changed: !out.Unchanged, Version: out.Version, Changes: out.Changes, Warnings: warnings, verification: out.Verification}
	for _, n := range out.Nodes {
		if n.State == admin.NodeRejects {
			result.Rejected = append(result.Rejected, n.Name)
		}
	}
	return result, nil
}
