package siteview

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

const viewed = `
vips: [192.0.2.10, {address: 192.0.2.11, group: blue}]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    pool: web
    scheduler: rr
    real_servers:
      - {name: listed, address: 10.0.0.21, weight: 3}
      - {name: heavy, address: 10.0.0.22, weight: 0}
      - {name: idle, address: 10.0.0.23, weight: 0}
      - {name: refused, address: 10.0.0.24}
      - {name: lost, address: 10.0.0.25}
      - {name: going, address: 10.0.0.26, weight: 4, drain: {deadline: 30s}}
      - {name: removed, address: 10.0.0.27, drain: {then: remove}}
  - {name: blue, address: 192.0.2.11, port: 80, scheduler: rr, real_servers: [10.0.0.21]}
  - {name: stray, address: 192.0.2.12, port: 80, scheduler: rr, real_servers: []}
  - {name: typo, address: 192.0.2.10, port: 81, scheduler: rr, pool: wbe}
`

// line formats a service or a server with all its reasons.
func lineOf(name, state string, c api.Counts, x api.Traffic, reasons []api.Reason) string {
	s := fmt.Sprintf("%s %s %d+%d %d", name, state, c.Active, c.Inactive, x.Connections)
	for _, r := range reasons {
		s += fmt.Sprintf(" | %s: %s -> %s", r.Source, r.Text, r.Change)
	}
	return s
}

func TestServices(t *testing.T) {
	f, err := spec.ParseSpec("", []byte(viewed))
	if err != nil {
		t.Fatal(err)
	}
	ip := netip.MustParseAddr
	vip := func(ready bool, phase, reason string) []gossip.AgentVIP {
		return []gossip.AgentVIP{{Address: ip("192.0.2.10"), Ready: ready, Phase: phase, Reason: reason}}
	}
	agents := []agentView{
		{"draining", "alive", time.Time{}, &gossip.Agent{Pool: "web", Address: ip("10.0.0.31"), Weight: 5, Draining: true,
			VIPs: vip(true, "silent", "")}},
		{"gone", "left", time.Time{}, &gossip.Agent{Pool: "web", Address: ip("10.0.0.32"), Weight: 1}},
		{"good", "alive", time.Time{}, &gossip.Agent{Pool: "web", Address: ip("10.0.0.33"), Weight: 7, VIPs: vip(true, "silent", ""),
			Repairs: []admin.Repair{{When: time.Now().Add(-time.Hour), What: "an old one"},
				{When: time.Now().Add(-time.Minute), What: "192.0.2.99 was taken off", VIP: ip("192.0.2.99")}, // of another service
				{When: time.Now().Add(-time.Minute), What: "192.0.2.10 was taken off", VIP: ip("192.0.2.10")}}}},
		{"loud", "alive", time.Time{}, &gossip.Agent{Pool: "web", Address: ip("10.0.0.34"), Weight: 1, VIPs: vip(false, "answered", "proxy")}},
		{"mute", "failed", time.Time{}, &gossip.Agent{Pool: "web", Address: ip("10.0.0.35"), Weight: 1, VIPs: vip(true, "silent", "")}},
		{"new", "alive", time.Time{}, &gossip.Agent{Pool: "web", Address: ip("10.0.0.36"), Weight: 1}},
		{"other", "alive", time.Time{}, &gossip.Agent{Pool: "mail", Address: ip("10.0.0.37"), Weight: 1}},
		{"six", "alive", time.Time{}, &gossip.Agent{Pool: "web", Address: ip("fd00::1"), Weight: 1, VIPs: vip(true, "silent", "")}},
	}
	members := []spec.Member{
		{Name: "draining", Pool: "web", Address: ip("10.0.0.31"), Weight: 5, Drain: spec.Drain{On: true}, VIPs: []netip.Addr{ip("192.0.2.10")}},
		{Name: "good", Pool: "web", Address: ip("10.0.0.33"), Weight: 7, VIPs: []netip.Addr{ip("192.0.2.10")}},
		{Name: "mute", Pool: "web", Address: ip("10.0.0.35"), Weight: 1, VIPs: []netip.Addr{ip("192.0.2.10")}},
	}
	full := f.Spec.WithMembers(members)
	count := func(active, inactive uint64, connections uint64) *serverCounters {
		return &serverCounters{Weight: 1, Counts: api.Counts{Active: active, Inactive: inactive}, Traffic: api.Traffic{Connections: connections}}
	}
	here := tableCounters{
		"TCP 192.0.2.10:80": {Traffic: api.Traffic{Connections: 100}, Servers: map[string]*serverCounters{
			"10.0.0.21:80": count(1, 2, 50), "10.0.0.22:80": count(9, 0, 1), "10.0.0.23:80": count(0, 0, 1), "10.0.0.26:80": count(7, 5, 1), "10.0.0.31:80": count(1, 0, 1), "10.0.0.33:80": count(4, 4, 4), "10.0.0.35:80": count(0, 0, 0)}},
	}
	for _, name := range []string{"10.0.0.22:80", "10.0.0.26:80", "10.0.0.23:80", "10.0.0.31:80"} {
		here["TCP 192.0.2.10:80"].Servers[name].Weight = 0
	}
	there := tableCounters{
		"TCP 192.0.2.10:80": {Traffic: api.Traffic{Connections: 11}, Servers: map[string]*serverCounters{"10.0.0.21:80": count(70, 70, 7)}},
	}
	now := time.Now()
	drains := drainsOf(&controller.Status{Status: directorstatus.Status{Drains: []directorstatus.DrainStatus{
		// A standby director without the connections.
		{Service: "TCP 192.0.2.10:80", Server: "10.0.0.26:80", State: "draining", Until: now.Add(25 * time.Second), Text: "0 connections, 25 s left"},
		{Service: "TCP 192.0.2.10:80", Server: "10.0.0.27:80", State: "drained", Then: "remove", Text: "no connection left"},
		{Service: "TCP 192.0.2.10:80", Server: "10.0.0.31:80", State: "draining", Until: now.Add(-time.Second), Text: "?"},
	}}})
	v := &view{node: "d1", now: now, drains: drains, lacking: map[string]string{"wbe": `no node is a member of pool "wbe"; there is: web`}, base: &f.Spec, full: &full, agents: agents, tables: map[string]tableCounters{"d1": here, "d2": there}, active: map[string]string{"default": "d1", "blue": ""},
		errors: []directorstatus.ErrorStatus{{Change: "-a -t 192.0.2.10:80 -r 10.0.0.24:80", Service: "TCP 192.0.2.10:80",
			Server: "10.0.0.24:80", Error: "no room", Tries: 3}},
		reasons: []func(*spec.Service, *spec.RealServer) []api.Reason{func(s *spec.Service, d *spec.RealServer) []api.Reason {
			if s.Name == "web" && d.Name == "listed" {
				return []api.Reason{{Source: "check", Text: "slow", Change: "be quick"}}
			}
			return nil
		}}}
	var got []string
	for _, s := range v.services() {
		got = append(got, lineOf(s.Name, s.State, s.Counts, s.Traffic, s.Reasons))
		for _, d := range s.Servers {
			listed := ""
			if d.Listed {
				listed = "*"
			}
			got = append(got, "  "+lineOf(d.Name+listed, d.State, d.Counts, d.Traffic, d.Reasons))
		}
	}
	soon := " -> it is added as soon as its agent reports that the VIP is bound and ARP is suppressed"
	want := []string{
		"web in 22+11 111",
		"  listed* in 1+2 57 | check: slow -> be quick",
		"  heavy* draining 9+0 1 | specification: has weight 0, and gets no new connections -> drover server undrain web heavy",
		"  idle* drained 0+0 1 | specification: has weight 0, and gets no new connections -> drover server undrain web idle",
		`  refused* out 0+0 0 | kernel: the kernel rejects "-a -t 192.0.2.10:80 -r 10.0.0.24:80": no room -> ` +
			`fix the cause; the director keeps retrying (attempts so far: 3)`,
		"  lost* out 0+0 0 | kernel: is not in the table of d1 -> the next reconciliation adds it",
		"  going* draining 7+5 1 | specification: is draining (12 connections, 25 s left) -> drover server undrain web going",
		"  removed* out 0+0 0 | specification: was removed from the table by its drain -> drover server undrain web removed",
		"  draining draining 1+0 1 | agent: its agent is being stopped, and it was not drained in time " +
			"(1 connection left at the deadline 1 s ago) -> start drover-realserver on draining",
		"  good in 4+4 4 | agent: 192.0.2.10 was taken off -> find out what changes it on good",
		"  mute in 0+0 0 | gossip: mute is unreachable, so its last known state stays in effect -> restore mute or its network, " +
			"or run drover server drain mute; " +
			"if it is gone for good, run drover server delete mute" +
			" | gossip: it still gets connections although its agent is unreachable, because the service has no checks" +
			" -> add checks to the service, or take it out: drover server drain mute; " +
			"if it is gone for good, run drover server delete mute",
		"  gone out 0+0 0 | gossip: gone has left the cluster -> start drover-realserver on gone",
		"  loud out 0+0 0 | agent: loud would answer ARP requests for 192.0.2.10 (proxy) -> " +
			"run drover doctor on loud; the server is added as soon as it has the VIP and ARP is suppressed",
		"  new out 0+0 0 | agent: new does not have 192.0.2.10 yet" + soon,
		"  six out 0+0 0 | agent: its address is fd00::1, but the service needs the address family of 192.0.2.10 -> list it in real_servers with an address of that family",
		"blue standby 0+0 0 | election: no director is active for group blue -> see drover status",
		"  10.0.0.21* out 0+0 0 | kernel: is not in the table of d1 -> the next reconciliation adds it",
		"stray out 0+0 0 | specification: 192.0.2.12 is not one of the VIPs -> add it to vips, unless another program adds it to an interface | specification: has no real servers -> drover server add stray ADDRESS",
		`typo out 0+0 0 | specification: no node is a member of pool "wbe"; there is: web -> drover service edit typo --pool NAME, or pool: wbe in the files of real servers`,
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	// The view of the other director, whose kernel has other connections, while the active one does not respond.
	v = &view{node: "d2", base: &f.Spec, full: &full, tables: map[string]tableCounters{"d2": there}, active: map[string]string{"default": "d1"}}
	if s := v.services()[0]; s.Counts != (api.Counts{}) || s.Servers[4].State != admin.In || s.Traffic.Connections != 11 {
		t.Errorf("without the active one: %+v", s)
	}
	// A standalone director.
	v = &view{standalone: true, base: &f.Spec, full: &f.Spec, tables: map[string]tableCounters{"": here}}
	if s := v.services()[3]; len(s.Reasons) != 1 || s.Reasons[0].Text != `pool "wbe" cannot have members, because this director is standalone` {
		t.Errorf("standalone, with a pool: %+v", s)
	}
	if s := v.services()[0]; s.Active != "" || s.Servers[0].Counts.Active != 1 || s.Servers[4].Reasons[0].Text != "is not in the table of this director" {
		t.Errorf("standalone: %+v", s)
	}
}

// Check results are among the reasons.
func TestServicesChecked(t *testing.T) {
	f, err := spec.ParseSpec("", []byte("vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, checks: [{type: tcp}], real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13, 10.0.0.14]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	svc := &f.Spec.Services[0]
	key := func(i int) ipvs.DestKey { return svc.RealServers[i].DestKey }
	since := time.Unix(1000, 0)
	table := tableCounters{svc.Key.String(): {Servers: map[string]*serverCounters{key(0).String(): {Weight: 1}, key(2).String(): {Weight: 1}, key(3).String(): {Weight: 0}}}}
	v := &view{base: &f.Spec, full: &f.Spec, tables: map[string]tableCounters{"": table}, health: health.View{svc.Key: {Sorry: true, Servers: map[ipvs.DestKey]health.Verdict{
		key(0): {State: health.Up, Since: since}, key(1): {State: health.Down, Since: since, Reason: "connection refused",
			Cause: healthcheck.CauseRefused},
		key(2): {State: health.Down, Since: since, Reason: "late", Kept: true}}}}}
	s := v.services()[0]
	got := lineOf(s.Name, s.State, s.Counts, s.Traffic, s.Reasons)
	for _, d := range s.Servers {
		got += "\n" + lineOf(d.Name, d.State, d.Counts, d.Traffic, d.Reasons)
	}
	want := `web in 0+0 0 | check: the sorry server is active, because too few real servers are up -> ` +
		`restore the real servers that are down
10.0.0.11 in 0+0 0
10.0.0.12 out 0+0 0 | check: is down: connection refused -> start the program that serves port 80 on 10.0.0.12, or have it listen on 192.0.2.10 too; drover checks shows the probes
10.0.0.13 in 0+0 0 | check: is down: late, but it stays in service because too many servers went down at once -> ` +
		`drover checks shows the probes
10.0.0.14 drained 0+0 0 | check: has no check result yet and keeps its state -> wait for the first result; drover checks shows the probes`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if d := s.Servers[1]; d.Since == nil || !d.Since.Equal(since) {
		t.Errorf("out since %v", d.Since)
	}
	v.local = newServiceCursor(nil, func(ipvs.Key, func(netip.Addr) bool) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck] {
		return maps.All(map[ipvs.DestKey]healthcheck.LastCheck{key(0): {Failures: 1}})
	})
	if d := v.services()[0].Servers[0]; d.Since == nil || !d.Since.Equal(since) {
		t.Errorf("in again since %v", d.Since)
	}
	f.Spec.Services[0].Checks = nil
	if d := v.services()[0].Servers[1]; len(d.Reasons) != 1 || d.Reasons[0].Source != "kernel" {
		t.Errorf("without checks: %+v", d.Reasons)
	}
}

// If a probe of the VIP gets no response, the real server probably lacks the VIP.
func TestMayLackVIP(t *testing.T) {
	f, err := spec.ParseSpec("", []byte("vips: [192.0.2.1]\nservices: [{name: web, address: 192.0.2.1, port: 80, checks: [{type: http}], real_servers: [192.0.2.10]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	svc := &f.Spec.Services[0]
	const rise = "check that 192.0.2.10 is running, and that its firewall accepts the directors; " +
		"if it is slow, raise the timeout of the check; drover checks shows the probes"
	const lacks = "start 192.0.2.10 or restore its network; if it is reachable, it may lack 192.0.2.1 on lo or have an ipvlan interface, " +
		"so run there: drover doctor --role realserver"
	const dropped = "run drover doctor on 192.0.2.10, which has 192.0.2.1 but does not reply there: its firewall may drop the packets, " +
		"and an ipvlan interface never receives them; if it is slow, raise the timeout of the check"
	agent := func(state string, ready bool) []agentView {
		return []agentView{{"web1", state, time.Time{},
			&gossip.Agent{Address: svc.RealServers[0].Addr, VIPs: []gossip.AgentVIP{{Address: svc.Addr, Ready: ready}}}}}
	}
	for _, tc := range []struct {
		cause  healthcheck.Cause
		agents []agentView
		want   string
	}{
		{healthcheck.CauseTimeoutAtVIP, nil, lacks},
		{healthcheck.CauseTimeoutAtVIP, agent("alive", false), lacks},
		{healthcheck.CauseHostGone, agent("failed", true), "start 192.0.2.10, or restore its network"},
		{healthcheck.CauseTimeoutAtVIP, agent("alive", true), dropped},
		{healthcheck.CauseTimeout, nil, rise},
		{healthcheck.CauseRefused, nil, "start the program that serves port 80 on 192.0.2.10, or have it listen on 192.0.2.1 too; " +
			"drover checks shows the probes"},
	} {
		v := &view{agents: tc.agents, health: health.View{svc.Key: {Servers: map[ipvs.DestKey]health.Verdict{
			svc.RealServers[0].DestKey: {State: health.Down,
				Cause: tc.cause}}}}}
		if _, got := v.checkResult(svc, &svc.RealServers[0]); len(got) != 1 || got[0].Change != tc.want {
			t.Errorf("%s: %+v, want %s", tc.cause, got, tc.want)
		}
	}
}

// The time of a state is kept, also for a server that is out, as long as it may return without a change of the specification.
func TestUpdateTimes(t *testing.T) {
	read := func(text string) *spec.Spec {
		f, err := spec.ParseSpec("", []byte("vips: []\nservices: [{address: 192.0.2.10, port: 80, "+text+"}]\n"))
		if err != nil {
			t.Fatal(err)
		}
		return &f.Spec
	}
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	key := func(state string) serverState {
		k := ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: netip.MustParseAddr("192.0.2.10"), Port: 80}
		return serverState{k, ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.11"), Port: 80}, state}
	}
	in, drained, none, unpooled := read("pool: web, real_servers: [10.0.0.11]"), read("pool: web, real_servers: [{address: 10.0.0.11, weight: 0}]"), read("pool: web"), read("real_servers: []")
	var m map[serverState]time.Time
	var times stateTimes
	for i, step := range []struct {
		s     *spec.Spec
		state string
		since int
	}{
		{in, admin.In, 0}, {in, admin.In, 0}, {drained, admin.Draining, 2}, {drained, admin.Draining, 2}, {none, api.Out, 4},
		{none, api.Out, 4}, {in, admin.In, 6}, {none, api.Out, 7}, {unpooled, "", 0}, {in, admin.In, 9},
	} {
		m = updateTimes(m, step.s, at(i))
		want := map[serverState]time.Time{key(step.state): at(step.since)}
		if step.state == "" {
			want = nil
		}
		if fmt.Sprint(m) != fmt.Sprint(want) && (len(m) > 0 || want != nil) {
			t.Errorf("step %d: %v, want %v", i, m, want)
		}
		times.updateAt(step.s, at(i))
		all := times.times
		got, known := all.of(key(cmp.Or(step.state, api.Out)))
		if known != (step.state != "") || known && !got.Equal(at(step.since)) {
			t.Errorf("step %d: %q since %v (%t), want %v", i, step.state, got, known, at(step.since))
		}
	}
}

// For an anycast VIP, the view shows the directors that serve it, those that are less preferred, and the active one.
func TestAnycastServices(t *testing.T) {
	f, err := spec.ParseSpec("", []byte("vips: [{address: 198.51.100.10, announce: bgp}]\nservices: [{name: web, address: 198.51.100.10, port: 80, real_servers: [10.0.0.11]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	vip := f.Spec.VIPs[0].Prefix.Addr()
	routing := func(state, behind string) *gossip.Routing {
		return &gossip.Routing{VIPs: []netip.Addr{vip}, Behind: behind, Routers: []gossip.Router{{State: state}}}
	}
	table := func(connections uint64) tableCounters {
		c := api.Counts{Active: connections}
		x := api.Traffic{Connections: connections}
		return tableCounters{"TCP 198.51.100.10:80": {Traffic: x, Servers: map[string]*serverCounters{"10.0.0.11:80": {Weight: 1, Counts: c, Traffic: x}}}}
	}
	v := &view{node: "d1", now: time.Now(), base: &f.Spec, full: &f.Spec, tables: map[string]tableCounters{"d1": table(1), "d2": table(10), "d3": table(100)}, active: map[string]string{"default": "d2"},
		routing: map[string]*gossip.Routing{"d1": routing("established", ""), "d2": routing("established", "it is in maintenance"),
			"d3": routing("active", ""), "d4": {}}}
	s := v.services()[0]
	const directors = "[d1 d2 d3] map[d2:it is in maintenance d3:no router has a session with it]"
	routed := fmt.Sprint(s.Directors, s.Behind) == directors && s.Announce == "bgp" && s.Active == "d2"
	if !routed || len(s.Reasons) != 0 || s.State != admin.In {
		t.Errorf("%+v", s)
	}
	if s.Counts.Active != 111 || s.Traffic.Connections != 111 {
		t.Errorf("all directors: %+v, %+v", s.Counts, s.Traffic)
	}
	v.synced = true // each has the connections of all
	if s = v.services()[0]; s.Counts.Active != 10 || s.Traffic.Connections != 111 {
		t.Errorf("synchronised directors: %+v, %+v", s.Counts, s.Traffic)
	}
	v.active["default"], v.routing = "", map[string]*gossip.Routing{"d3": routing("active", "")}
	s = v.services()[0]
	explained := len(s.Reasons) == 2 && s.Reasons[0].Source == "election" &&
		s.Reasons[1].Text == "198.51.100.10 is not advertised to any router"
	if s.State != admin.In || !explained {
		t.Errorf("%+v", s)
	}
}

func TestAdviceForRefusedCheckOfOwnAddress(t *testing.T) {
	f, err := spec.ParseSpec("", []byte("vips: [192.0.2.1]\n"+
		"services: [{address: 192.0.2.1, port: 80, checks: [{type: tcp, path: rip}], real_servers: [192.0.2.10]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	svc := &f.Spec.Services[0]
	const want = "start the program that serves port 80 on 192.0.2.10; drover checks shows the probes"
	if got := new(view).remedy(svc, &svc.RealServers[0], healthcheck.CauseRefused); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	svc.Checks[0].Port = 10256
	if got := new(view).remedy(svc, &svc.RealServers[0], healthcheck.CauseRefused); !strings.Contains(got, "port 10256") {
		t.Errorf("for a check of another port: %q", got)
	}
}

// services returns the state of each service, in the order of the specification.
func (v *view) services() []api.Service { return collect(v.eachService) }
