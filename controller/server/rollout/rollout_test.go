package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

const present = `vips: [192.0.2.10]
services: [{name: web, address: 192.0.2.10, port: 80, pool: web}]
listeners: [{address: 0.0.0.0, port: 80}]
pools: [{name: app, port: 80}, {name: dead, port: 80}, {name: unused, port: 80}]
routes: [{path: /old, pool: dead}, {pool: app}]
`

var (
	otherPort = strings.Replace(present, "app, port: 80", "app, port: 81", 1)
	otherVIP  = strings.ReplaceAll(present, "192.0.2.10", "192.0.2.11")
)

// memory is a specification in memory, which director d1 orders.
type memory struct {
	mu     sync.Mutex
	log    replica.Log
	stored func(version string) // may be nil
}

func (m *memory) Log() replica.Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.log
}

func (m *memory) text() string {
	head, _ := m.Log().Head()
	return string(head.Content)
}

func (m *memory) Written() *spec.File {
	f, _ := spec.ParseSpec("", []byte(m.text()))
	return f
}

func (m *memory) Parse(name string, text []byte) (*spec.File, error) {
	return spec.ParseSpec(name, text)
}

func (m *memory) Named(version string) string                          { return version }
func (m *memory) Leader(context.Context, bool) (string, uint64, error) { return "d1", 1, nil }

func (m *memory) Submit(_ context.Context, _ string, c admin.Change, _ string) (*admin.Changed, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.DryRun {
		return new(admin.Changed), nil
	}
	if e, ok := m.log.Head(); ok && string(e.Content) == c.Content {
		return &admin.Changed{Version: e.Version.String(), Unchanged: true}, nil
	}
	log, e, err := m.log.Propose(1, replica.Version{}, []byte(c.Content), replica.Meta{When: time.Now(), What: c.What})
	m.log = log.Acknowledge(e.Version)
	if m.stored != nil {
		m.stored(e.Version.String())
	}
	return &admin.Changed{Version: e.Version.String()}, err
}

// newRollout returns the rollout of a standby director, whose specification is present.
func newRollout(t *testing.T, net *clustertest.Network, verdict func() []problem.Problem) (r *Rollout, m *memory, stopLeader func()) {
	m = new(memory)
	if _, err := m.Submit(t.Context(), "", admin.Change{Content: present}, ""); err != nil {
		t.Fatal(err)
	}
	d2, _ := gossiptest.Join(t, net, "d2", cluster.Director)
	_, stopLeader = gossiptest.Join(t, net, "d1", cluster.Director, d2.Address().String())
	return New(options(d2, m, verdict)), m, stopLeader
}

func options(n *cluster.Node, m *memory, verdict func() []problem.Problem) Options {
	return Options{Node: n, Specification: m, Event: func(slog.Level, string) {},
		Absent: func(_ context.Context, list []netip.Addr) []netip.Addr {
			return slices.DeleteFunc(list, func(a netip.Addr) bool { return a.String() != "10.0.0.99" })
		},
		Expand:   func(s *spec.Spec) spec.Spec { return *s },
		Services: func(context.Context) (*api.Services, error) { return new(api.Services), nil },
		Verdict:  func(context.Context) (*admin.Verdict, error) { return &admin.Verdict{Problems: verdict()}, nil }}
}

func TestNodes(t *testing.T) {
	accepts, rejects := &gossip.Previewed{Follows: true}, &gossip.Previewed{Follows: true, Error: "no file"}
	runs, fails := gossip.Distributing{Version: "1.2"}, gossip.Distributing{Version: "1.1", Rejected: "1.2", Error: "no file"}
	vip := func(phase string) gossip.Agent {
		v := gossip.AgentVIP{Address: netip.MustParseAddr("192.0.2.11"), Phase: phase, Ready: phase == "silent"}
		return gossip.Agent{Pool: "web", VIPs: []gossip.AgentVIP{v}}
	}
	for name, c := range map[string]struct {
		change  admin.Change
		preview *gossip.Previewed // nil: the node is of an earlier release
		then    any               // its announcement after the change
		down    bool
		want    string
	}{
		"it runs the change":     {change: admin.Change{Content: otherPort}, preview: accepts, then: runs, want: "running 1.2"},
		"it rejects the preview": {change: admin.Change{Content: otherPort}, preview: rejects, then: fails, want: "refused"},
		"a dry run":              {change: admin.Change{Content: otherPort, DryRun: true}, preview: rejects, then: fails, want: "refused"},
		"an override": {change: admin.Change{Content: otherPort, AllowRejection: true}, preview: rejects, then: fails,
			want: "rejected 1.1"},
		"drover diff": {change: admin.Change{Content: otherPort, DryRun: true, Force: true, AllowOutage: true}, preview: rejects, then: fails,
			want: "rejected 1.1"},
		"it rejects it later": {change: admin.Change{Content: otherPort}, preview: accepts, then: fails, want: "rejected 1.1"},
		"it is slow": {change: admin.Change{Content: otherPort}, preview: accepts, then: gossip.Distributing{Version: "1.1"},
			want: "pending 1.1"},
		"an earlier release":      {change: admin.Change{Content: otherPort}, then: fails, want: "unknown 1.1"},
		"it is down":              {change: admin.Change{Content: otherPort}, preview: rejects, then: fails, down: true, want: "unknown 1.1"},
		"it has its own file":     {change: admin.Change{Content: otherPort}, preview: new(gossip.Previewed), then: fails},
		"a drain":                 {change: admin.Change{Content: present + "drained: [a]\n"}, preview: rejects, then: fails},
		"a change of services":    {change: admin.Change{Content: otherVIP}, preview: rejects, then: fails},
		"an agent adds the VIP":   {change: admin.Change{Content: otherVIP}, preview: accepts, then: vip("silent"), want: "running 1.2"},
		"an agent cannot add it":  {change: admin.Change{Content: otherVIP}, preview: accepts, then: vip("failed"), want: "rejected "},
		"an agent is unconcerned": {change: admin.Change{Content: otherPort}, preview: rejects, then: vip("failed")},
		"it rejects both versions": {change: admin.Change{Content: otherPort}, then: fails, want: "rejected 1.1",
			preview: &gossip.Previewed{Follows: true, Error: "no file", RejectsPresent: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var net clustertest.Network
				r, m, _ := newRollout(t, &net, nil)
				n, stop := gossiptest.JoinWith(t, &net, "n", cluster.Witness, func(n *cluster.Node) {
					if c.preview != nil {
						n.HandleRequest(gossip.KindPreview, func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(c.preview) })
					}
				}, r.o.Node.Address().String())
				key, first := gossip.DistributorRecord.Key(), any(gossip.Distributing{Version: "1.1"})
				if _, agent := c.then.(gossip.Agent); agent {
					key, first = gossip.AgentRecord.Key(), gossip.Agent{Pool: "web"}
				}
				publish := func(v any) {
					if err := gossip.Record[any](key).Publish(n, v); err != nil {
						t.Error(err)
					}
				}
				publish(first)
				time.Sleep(3 * time.Second) // the gossip settles
				if c.down {
					stop()
				} else {
					m.stored = func(string) { publish(c.then) }
				}
				out, err := r.Apply(t.Context(), c.change, false)
				got := ""
				if refused, ok := errors.AsType[*admin.Error](err); ok && refused.Code == admin.RejectedByNode && m.text() == present {
					got = "refused"
				} else if err != nil {
					t.Fatal(err)
				} else if len(out.Nodes) > 0 {
					got = out.Nodes[0].State + " " + out.Nodes[0].Version
					if warned := len(out.Outages) > 0; warned == (out.Nodes[0].State == admin.NodeRuns) {
						t.Errorf("the warnings are %q", out.Outages)
					}
				}
				if got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestVerification(t *testing.T) {
	poolDown := func(name string) problem.Problem {
		return problem.Problem{Code: "pool_down", Severity: admin.Critical, Pool: name}
	}
	serviceDown := problem.Problem{Code: "service_down", Severity: admin.Critical, Service: "new"}
	rejects := problem.Problem{Code: problem.Rejected.Code, Severity: admin.Degraded, Node: "l1"}
	newService := strings.Replace(present, "services: [", "services: [{name: new, address: 192.0.2.10, port: 81, pool: web}, ", 1)
	const second, forever = time.Second, time.Hour
	for name, c := range map[string]struct {
		next        string
		problem     problem.Problem
		from, until time.Duration // after the change
		meanwhile   string        // "fail", or a specification
		want        string
	}{
		"a harmless change":           {next: otherPort, want: admin.Kept},
		"a pool fails":                {next: otherPort, problem: poolDown("app"), until: forever, want: admin.Restored},
		"it fails at the last moment": {next: otherPort, problem: poolDown("app"), from: 9 * second, until: forever, want: admin.Restored},
		"it recovers at once":         {next: otherPort, problem: poolDown("app"), until: second, want: admin.Kept},
		"no route uses it":            {next: otherPort, problem: poolDown("unused"), until: forever, want: admin.Kept},
		"clients are still served":    {next: otherPort, problem: problem.Problem{Severity: admin.Degraded}, until: forever, want: admin.Kept},
		"a check never passes": {next: otherPort, problem: problem.Problem{Code: problem.CheckUnproven.Code},
			until: forever, want: admin.Restored},
		"nor one without clients": {next: strings.Replace(present, "unused,", "unused, checks: http,", 1), problem: poolDown("unused"),
			until: forever, want: admin.Restored},
		"errors cross a threshold of the verdict": {next: otherPort, problem: problem.ClientsFailing.New(problem.Details{Pool: "app"}),
			until: forever, want: admin.Kept},
		"a route to a dead pool": {next: strings.Replace(present, "/old", "/new", 1), want: admin.Restored},
		"an alarm outlasts the repair of a route": {next: strings.Replace(present, "{pool: app", "{add_prefix: /a, pool: app", 1),
			problem: problem.Problem{Code: problem.ClientsFailing.Code, Severity: admin.Critical, Pool: "app"},
			from:    -forever, until: 8 * second, want: admin.Kept},
		"a route away from it": {next: strings.Replace(present, "[{path: /old", "[{path: /old/a, pool: app}, {path: /old", 1),
			want: admin.Kept},
		"a fallback to a dead pool": {next: strings.Replace(present, ", {pool: app}]", "]", 1), want: admin.Restored},
		"a new service starts":      {next: newService, problem: serviceDown, until: 8 * second, want: admin.Kept},
		"it never starts":           {next: newService, problem: serviceDown, until: forever, want: admin.Restored},
		"a drain meanwhile": {next: otherPort, problem: poolDown("app"), until: forever,
			meanwhile: otherPort + "drained: [a]\n", want: admin.Restored},
		"a node rejects it late":           {next: otherPort, problem: rejects, from: 5 * second, until: forever, want: admin.Restored},
		"it rejected the previous one too": {next: otherPort, problem: rejects, from: -forever, until: forever, want: admin.Kept},
		"somebody replaces it":             {next: otherPort, meanwhile: strings.Replace(otherPort, "81", "82", 1), want: admin.Superseded},
		"somebody changes something else":  {next: otherPort, meanwhile: strings.Replace(otherPort, "/old", "/older", 1), want: admin.Kept},
		"a later change": {next: otherPort, problem: poolDown("app"), until: forever, meanwhile: otherVIP,
			want: admin.Superseded},
		"the active director fails": {next: otherPort, problem: poolDown("app"), until: forever, meanwhile: "fail",
			want: admin.Unverified},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var net clustertest.Network
				var began time.Time
				r, m, stopLeader := newRollout(t, &net, func() []problem.Problem {
					if age := time.Since(began); age > c.from && age < c.until {
						return []problem.Problem{poolDown("dead"), c.problem}
					}
					return []problem.Problem{poolDown("dead")}
				})
				time.Sleep(3 * time.Second) // the gossip settles
				began = time.Now()
				ctx, disappear := context.WithCancel(t.Context())
				if _, err := r.Apply(ctx, admin.Change{Content: c.next, VerifySeconds: 10}, false); err != nil {
					t.Fatal(err)
				}
				disappear()
				if c.meanwhile == "fail" {
					stopLeader()
				} else if c.meanwhile != "" {
					_, _ = m.Submit(ctx, "", admin.Change{Content: c.meanwhile}, "")
				}
				r.watchers.Wait()
				got := r.Verifications()[0]
				if got.Outcome != c.want || (m.text() == present) != (c.want == admin.Restored) {
					t.Errorf("got %+v, want %s; in force:\n%s", got, c.want, m.text())
				}
				if c.want == admin.Kept && (len(got.NotObserved) == 0 || !strings.Contains(got.Text, "not observed: ")) {
					t.Errorf("there was no client, but the result is %+v", got)
				}
				if c.want == admin.Restored {
					out, err := r.Rollback(t.Context(), admin.Revert{})
					if err != nil || !out.AlreadyUndone || !out.Unchanged || m.text() != present {
						t.Errorf("a rollback afterwards: %+v, %v", out, err)
					}
				}
			})
		})
	}
}

// A pipeline that repeats a change after an unknown outcome must not get a success while clients fail.
func TestVerificationOfUnchangedVersion(t *testing.T) {
	down := problem.Problem{Code: "pool_down", Severity: admin.Critical, Pool: "app"}
	for name, problems := range map[string][]problem.Problem{"healthy": nil, "critical": {down}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var net clustertest.Network
				r, _, _ := newRollout(t, &net, func() []problem.Problem { return problems })
				out, err := r.Apply(t.Context(), admin.Change{Content: present, VerifySeconds: 10}, false)
				if err != nil {
					t.Fatal(err)
				}
				unverified := out.Verification != nil && out.Verification.Outcome == admin.Unverified
				if !out.Unchanged || unverified != (problems != nil) {
					t.Errorf("got %+v with %+v", out, out.Verification)
				}
			})
		})
	}
}

func TestMistypedPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const site = "{vips: [192.0.2.10], services: [{address: 192.0.2.10, port: 53, protocol: udp, "
		r, m, _ := newRollout(t, new(clustertest.Network), func() []problem.Problem { return nil })
		if _, err := m.Submit(t.Context(), "", admin.Change{Content: site + "real_servers: [10.0.0.1]}]}"}, ""); err != nil {
			t.Fatal(err)
		}
		_, err := r.Apply(t.Context(), admin.Change{Content: site + "pool: wep}]}", VerifySeconds: 10}, false)
		if err == nil || !strings.Contains(err.Error(), `no node is a member of pool "wep"`) {
			t.Errorf("got %v", err)
		}
	})
}
