package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

const scopedSite = `vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, pool: blue, members: [{name: m1, weight: 2, drain: true}]}
  - {name: db, address: 192.0.2.10, port: 81, pool: green, real_servers: [{name: db1, address: 10.0.0.21}]}
listeners: [{address: 0.0.0.0, port: 8080}]
pools:
  - {name: app, port: 80, real_servers: [{name: a1, address: 10.0.0.31}]}
  - {name: shop, port: 80, real_servers: [{name: s1, address: 10.0.0.41}]}
routes: [{path: /app, pool: app}, {pool: shop}]
`

// deployer has the service web and the pool app of scopedSite.
var deployer = &access.User{Name: "ci", Role: access.Deployer, Scope: []string{"pool=blue", "pool=app"}, From: "192.0.2.1"}

func scopedSpec(t *testing.T) *spec.Spec {
	t.Helper()
	f, err := spec.ParseSpec("site.yaml", []byte(scopedSite))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

// expectError checks that err contains want, or is nil if that is "".
func expectError(t *testing.T, name string, err error, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), cmp.Or(want, "<nil>")) {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

func TestServicesInTheScopeOfADrain(t *testing.T) {
	s, operator := scopedSpec(t), &access.User{Role: access.Operator}
	for _, tc := range []struct {
		user          *access.User
		service, want string
	}{
		{deployer, "web", ""},
		{deployer, "app", ""},
		{deployer, "db", "may not drain or undrain in the service"},
		{deployer, "shop", "may not drain or undrain in the pool shop"},
		{nil, "shop", ""},
		{operator, "none", "db"}, // only a deployer does not get the names of all services
	} {
		q := drains.RequestFor(admin.DrainTarget{Service: tc.service, Server: "x"})
		expectError(t, fmt.Sprint(tc.user, " in ", tc.service), checkService(tc.user, &q, s, nil), tc.want)
	}
}

func TestEditsOfADeployer(t *testing.T) {
	drained := func(names ...string) func(*spec.Spec) {
		return func(s *spec.Spec) { s.Distribution.Drained = names }
	}
	member := func(service int, name string, on bool) func(*spec.Spec) {
		return func(s *spec.Spec) { s.Services[service].SetMemberDrain(name, spec.Drain{On: on}) }
	}
	for _, tc := range []struct {
		name   string
		change func(*spec.Spec)
		want   string
	}{
		{"drain of a member", member(0, "m2", true), ""},
		{"undrain of a member with settings", member(0, "m1", false), ""},
		{"member of another service", member(1, "m2", true), "in the service db"},
		{"server of its pool", drained("a1", "gone", "s1"), ""},
		{"server of another pool", drained("gone"), "distributors' pool shop"},
		{"server of no pool", drained("s1"), "which is in no pool now"},
		{"other key", func(s *spec.Spec) { s.Services[0].Scheduler = "rr" }, "anything but drains"},
	} {
		before := scopedSpec(t)
		drained("gone", "s1")(before)
		how := func(s *spec.Spec) error { tc.change(s); return nil }
		expectError(t, tc.name, editInScope(deployer, new(drains.Request), how, before, new(before.Clone()), nil), tc.want)
	}
	fail := func(*spec.Spec) error { return errors.New("invalid edit") }
	expectError(t, "failed edit", editInScope(deployer, new(drains.Request), fail, scopedSpec(t), scopedSpec(t), nil), "invalid edit")
}

func TestNewServerChangesNoWeight(t *testing.T) {
	s := scopedSpec(t)
	if name := changedWeight(&s.Services[0], &s.Services[1]); name != "" {
		t.Errorf("got %s", name)
	}
}

func TestProgressOutsideTheScope(t *testing.T) {
	s := scopedSpec(t)
	web, db := &api.Service{Name: "web", Pool: "blue"}, &api.Service{Name: "db", Pool: "green"}
	for name, tc := range map[string]struct {
		user   *access.User
		report drains.Report
		want   string
	}{
		"own":           {deployer, drains.Report{Services: []*api.Service{web}, Distributed: []string{"a1"}}, ""},
		"other service": {deployer, drains.Report{Services: []*api.Service{web, db}}, "in the service db"},
		"other pool":    {deployer, drains.Report{Distributed: []string{"s1"}}, "pool shop"},
		"socket":        {nil, drains.Report{Distributed: []string{"gone"}}, ""},
	} {
		expectError(t, name, checkProgressScope(tc.user, &tc.report, s, nil), tc.want)
	}
}

func TestDeployerOnlySeesItsOwnVerifications(t *testing.T) {
	var log replica.Log
	list := []admin.Verification{{Version: "9.9"}} // no longer in the history
	for _, who := range []string{deployer.String(), "root"} {
		next, e, err := log.Propose(1, replica.Version{}, []byte(who), replica.Meta{Who: who, When: time.Now()})
		if err != nil {
			t.Fatal(err)
		}
		log, list = next, append(list, admin.Verification{Version: e.Change.String()})
	}
	if got := visibleVerifications(t.Context(), slices.Clone(list), log); len(got) != len(list) {
		t.Errorf("the socket gets %+v", got)
	}
	got := visibleVerifications(access.NewContext(t.Context(), deployer), slices.Clone(list), log)
	if len(got) != 1 || got[0].Version != list[1].Version {
		t.Errorf("the deployer gets %+v", got)
	}
}

func TestDeployerAtADirectorWithoutAHistory(t *testing.T) {
	d := joined(t, t.TempDir(), "director: {interface: lo}\nvips: []\nservices: []\n"+
		"cluster: {name: d1, key_file: key, voters: [{name: d1, address: '"+nettest.Free(t).String()+"'}]}\n")
	ctx := access.NewContext(t.Context(), deployer)
	if list, err := d.verifications(ctx); err != nil || len(list) != 0 {
		t.Errorf("got the verifications %v, %v", list, err)
	}
	_, err := d.serveShift(ctx, api.Shift{Service: "web", Shares: map[string]int{"green": 5}})
	expectError(t, "shift", err, "this director's own file")
}

func TestShiftNeedsTheSpecification(t *testing.T) {
	d := joined(t, t.TempDir(), "director: {interface: lo}\n"+
		"cluster: {name: d1, key_file: key, voters: [{name: d1, address: '"+nettest.Free(t).String()+"'}]}\n")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := d.shifted(ctx, nil, &api.Shift{Service: "web", Shares: map[string]int{"green": 5}}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyAPoolWithMembersGetsAShareAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newKeyServer(t, "web1", cluster.RealServer)
		if err := gossip.AgentRecord.Publish(s.third, gossip.Agent{Pool: "canary", Address: netip.MustParseAddr("10.0.0.11")}); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(5 * time.Second)
		for pool, want := range map[string]string{"canary": "", "canry": "no node is a member"} {
			expectError(t, pool, s.checkShift(nil, edit.Ref{Name: "web"}, map[string]int{pool: 5}, scopedSpec(t)), want)
		}
	})
}

func TestResultOfAShift(t *testing.T) {
	d, _, stop := running(t, t.TempDir(), "director: {interface: eth0, socket: ''}\nvips: [192.0.2.10]\n"+
		"services: [{name: web, address: 192.0.2.10, port: 80, scheduler: wrr, pool: {blue: 100, green: 0}, clients: {allow: ['::1']}}]\n")
	defer stop()
	polltest.Until(t, "the director is ready", func() bool { return d.View.Ready(t.Context()) == nil })
	for _, u := range []*access.User{nil, {Name: "ci", Role: access.Deployer, Scope: []string{"web"}}} {
		q := api.Shift{Service: "web", Shares: map[string]int{"green": 5}, IfVersion: d.Document().Condition(), DryRun: true}
		out, err := d.serveShift(access.NewContext(t.Context(), u), q)
		if err != nil || (len(out.Warnings) > 0) != (u == nil) {
			t.Errorf("%v: got %+v, %v", u, out, err)
		}
	}
}

// forwarder is an active director that accepts every drain, with a warning.
type forwarder struct{ unchanged bool }

func (f forwarder) Drain(_ context.Context, c admin.Change, _ json.RawMessage) (*admin.Changed, error) {
	return &admin.Changed{Forwarded: true, Unchanged: f.unchanged, Changes: []string{c.What}, Warnings: []string{"about db"}}, nil
}

func TestResultsOfForwardedDrains(t *testing.T) {
	for _, tc := range []struct {
		user                   *access.User
		end, dryRun, unchanged bool
		want                   string
	}{
		{want: "[drain a], 1 warnings, 1 events"},
		{end: true, want: "[undrain a], 1 warnings, 1 events"},
		{dryRun: true, want: "[drain a], 1 warnings, 0 events"},
		{unchanged: true, want: "[drain a], 1 warnings, 0 events"},
		{user: deployer, want: "[drain a], 0 warnings, 1 events"},
	} {
		s := &Server{drainer: forwarder{tc.unchanged}, submitted: make(chan struct{}, 1)}
		s.events = events.NewLog(slog.New(slog.DiscardHandler))
		q := admin.Drain{ServerDrain: admin.ServerDrain{Server: "a", DryRun: tc.dryRun}, End: tc.end}
		out, err := s.Drain(access.NewContext(t.Context(), tc.user), q)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%v, %d warnings, %d events", out.Changes, len(out.Warnings), len(s.Events())); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
		q.Deadline = new(math.NaN())
		if _, err := s.Drain(t.Context(), q); err == nil {
			t.Error("an order that cannot be encoded was sent")
		}
	}
}

func TestViewerGetsNoAddressesOfClients(t *testing.T) {
	dir := t.TempDir()
	filetest.Write(t, filepath.Join(dir, "ip_vs_conn"), "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData\n"+
		"TCP CB007107 B878 C000020A 0050 0A00000B 0050 ESTABLISHED     897\n")
	d, _, stop := running(t, dir, "director: {interface: eth0, socket: ''}\nvips: [192.0.2.10]\n"+
		"services: [{name: web, address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}]\n")
	defer stop()
	polltest.Until(t, "the director is ready", func() bool { return d.View.Ready(t.Context()) == nil })
	for role, want := range map[access.Role]int{access.Viewer: 0, access.Operator: 1} {
		if top := d.TopClients(t.Context(), &access.User{Role: role}); len(top.Services) != 1 || len(top.Services[0].Addresses) != want {
			t.Errorf("%s: got %+v", role, top)
		}
	}
}
