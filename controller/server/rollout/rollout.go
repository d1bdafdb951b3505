// Package rollout makes a change of the specification from start to end: it asks the distributors and agents first, waits until they run
// it, verifies it, and rolls it back. It runs on the director that receives the request, which need not be the active one.
package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
)

// applyTimeout is when a change stops waiting for nodes.
const applyTimeout = 12 * time.Second

// Specification is the replicated specification of a director.
type Specification interface {
	Written() *spec.File
	Parse(name string, text []byte) (*spec.File, error)
	Log() replica.Log
	Named(version string) string
	Leader(ctx context.Context, wait bool) (name string, epoch uint64, err error)
	Submit(ctx context.Context, source string, c admin.Change, rollback string) (*admin.Changed, error)
}

// Options are the inputs of a [Rollout].
type Options struct {
	Node          *cluster.Node
	Specification Specification // must be editable
	Verdict       func(context.Context) (*admin.Verdict, error)
	Services      func(context.Context) (*api.Services, error)     // with the counters of all directors
	Expand        func(*spec.Spec) spec.Spec                       // adds the members of pools
	Absent        func(context.Context, []netip.Addr) []netip.Addr // returns the addresses that no host has
	Event         func(level slog.Level, text string)
}

// Rollout makes changes. It is safe for concurrent use.
type Rollout struct {
	o Options

	lifetime context.Context // of verifications
	stop     context.CancelFunc
	watchers sync.WaitGroup

	mu            sync.Mutex // guards what follows
	verifying     int
	verifications []*admin.Verification // oldest first
}

// New returns a Rollout. Call [Rollout.Run] to end its verifications.
func New(o Options) *Rollout {
	r := &Rollout{o: o}
	r.lifetime, r.stop = context.WithCancel(context.Background())
	return r
}

// Run waits until ctx ends, and then abandons the verifications in progress.
func (r *Rollout) Run(ctx context.Context) {
	<-ctx.Done()
	r.mu.Lock()
	r.stop()
	r.mu.Unlock()
	r.watchers.Wait()
}

// Apply makes a change unless a node would reject it, and waits until the nodes run it. private hides reasons that may quote files.
func (r *Rollout) Apply(ctx context.Context, ch admin.Change, private bool) (*admin.Changed, error) {
	if s := ch.VerifySeconds; s != 0 && !(s >= 1 && s <= admin.MaxVerify.Seconds()) {
		return nil, admin.WithNotMade(admin.Refuse(http.StatusBadRequest, "verify_seconds (%v) must be between 1 and %.0f", s,
			admin.MaxVerify.Seconds()))
	}
	deadline := time.Now().Add(applyTimeout)
	if ch.VerifySeconds != 0 {
		return r.applyVerified(ctx, ch, deadline, private)
	}
	var next *spec.Spec
	if len(r.o.Node.Records(gossip.DistributorRecord.Key(), gossip.AgentRecord.Key())) > 0 { // otherwise there are no targets
		next = r.parse(ch.Content)
	}
	return r.apply(ctx, ch, r.ask(ctx, r.targets(next)), deadline, private)
}

// apply makes a change whose targets have been asked.
func (r *Rollout) apply(ctx context.Context, ch admin.Change, targets []*target, deadline time.Time, private bool) (*admin.Changed, error) {
	if private {
		hidePrivate(targets)
	}
	compares := ch.DryRun && ch.Force && ch.AllowOutage && ch.What == "" // drover diff, of any release, which must print the differences
	if err := refusal(targets); err != nil && !ch.AllowRejection && !compares {
		return nil, err
	}
	out, err := r.o.Specification.Submit(ctx, "", ch, "")
	if err != nil {
		return nil, err
	}
	if !ch.DryRun {
		if out.Unchanged && ch.KeepDrains && len(targets) == 0 { // a pipeline that is run again must not succeed
			targets = r.stillRejecting()
		}
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		r.await(ctx, targets, out.Version)
	}
	for _, t := range targets {
		out.Nodes = append(out.Nodes, t.Node)
	}
	out.Outages = append(out.Outages, describe(out.Nodes)...)
	return out, nil
}

// parse returns the values of a specification; nil if it is invalid, which the active director reports.
func (r *Rollout) parse(content string) *spec.Spec {
	f, err := r.o.Specification.Parse("", []byte(content))
	if err != nil {
		return nil
	}
	return &f.Spec
}

func hidePrivate(targets []*target) {
	for _, t := range targets {
		if t.Private {
			t.Reason = "a file that it names is invalid; only the role admin gets the details"
		}
	}
}

// refusal returns an error if nodes reject a change, although they accept the present version.
func refusal(targets []*target) error {
	var nodes []admin.Node
	for _, t := range targets {
		if t.State == admin.NodeRejects && !t.RejectsPresent {
			nodes = append(nodes, t.Node)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	return &admin.Error{Status: http.StatusPreconditionFailed, Code: admin.RejectedByNode, Outcome: admin.NotMade,
		Text: "the change was not made: " + strings.Join(describe(nodes), "; ") + " (--allow-rejection stores it nevertheless)"}
}

// Limits of the text about nodes.
const maxLines, maxNamed = 10, 5

// describe returns a line for each problem of the nodes, with all those that have it.
func describe(nodes []admin.Node) (lines []string) {
	var problems []admin.Node // without names
	names := make(map[admin.Node][]string)
	for _, n := range nodes {
		key := admin.Node{Kind: n.Kind, State: n.State, Reason: n.Reason}
		if n.Reason == "" {
			continue
		}
		if names[key] == nil {
			problems = append(problems, key)
		}
		names[key] = append(names[key], n.Name)
	}
	for _, p := range problems[:min(len(problems), maxLines)] {
		verb := "not confirmed by"
		if p.State == admin.NodeRejects {
			verb = "rejected by"
		}
		lines = append(lines, fmt.Sprintf("%s %s %s: %s", verb, p.Kind, phrase.List(names[p], maxNamed), p.Reason))
	}
	if len(problems) > maxLines {
		lines = append(lines, fmt.Sprintf("%d more problems of nodes", len(problems)-maxLines))
	}
	return lines
}
