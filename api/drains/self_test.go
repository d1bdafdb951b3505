package drains

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// The host web1 is a member of a service's pool, listed by its address in another service, and in a pool of the distributors.
func TestAHostOnlyEndsItsOwnDrains(t *testing.T) {
	const site = `vips: [] # a comment
services:
  - {name: web, address: 192.0.2.1, port: 80, pool: web}
  - {name: api, address: 192.0.2.1, port: 81, real_servers: [10.0.0.11, 10.0.0.12]}
listeners: [{address: 0.0.0.0, port: 80}]
pools: [{name: app, port: 80, real_servers: [{name: a, address: 10.0.0.11}]}]
routes: [{pool: app}]
`
	members := []api.Member{{Name: "web1", Agent: &gossip.Agent{Pool: "web", Address: netip.MustParseAddr("10.0.0.11")}}}
	// A step is who (self or operator), + for a drain or - for its end, and an optional service.
	for steps, want := range map[string]string{
		"self+":                           "web api app",
		"self+ self-":                     "",
		"self-":                           "",
		"self+api":                        "api",
		"self+ self-app":                  "web api",
		"operator+ self-":                 "web api app refused",
		"operator+ self+ self-":           "web api app refused",
		"self+ operator+ self-":           "web api app refused",
		"operator+web self+ self-":        "web",
		"self+ operator-":                 "",
		"self+ operator- operator+ self-": "web api app refused",
	} {
		text, refused := []byte(site), false
		for step := range strings.FieldsSeq(steps) {
			at := strings.IndexAny(step, "+-")
			q := Request{Server: edit.ParseServer("web1"), End: step[at] == '-', One: at+1 < len(step), Service: edit.Ref{Name: step[at+1:]}}
			q.Self = step[:at] == "self"
			how, err := q.Edit(t.Context(), oneMember{}, members, new(api.Document))
			if err != nil {
				t.Fatal(err)
			}
			r, err := edit.Apply(text, how)
			refused = err != nil && strings.Contains(err.Error(), "may not end")
			if !refused && (err != nil || r.Rewritten) {
				t.Fatalf("%s: %s: %v, %+v", steps, step, err, r)
			}
			if !refused {
				text = r.Text
			}
		}
		r, _ := edit.Apply(text)
		var got []string
		for i, drained := range []bool{r.Spec.Services[0].MemberDrain("web1").On, r.Spec.Services[1].RealServers[0].Drain.On,
			len(r.Spec.Distribution.Drained) > 0, refused, r.Spec.Services[1].RealServers[1].Drain.On} {
			if drained {
				got = append(got, []string{"web", "api", "app", "refused", "another host"}[i])
			}
		}
		if strings.Join(got, " ") != want || (want == "" && string(text) != site) {
			t.Errorf("%s: %q, want %q:\n%s", steps, got, want, text)
		}
	}
}

func TestDrainsAndWeightsInTheSettingsOfMembers(t *testing.T) {
	const site = "vips: []\nservices: [{name: web, address: 192.0.2.1, port: 80, pool: web, members: [{name: web1, drain: true}]}]\n"
	web := edit.Ref{Name: "web"}
	for want, q := range map[string]Request{
		"pool: web}":                          {Server: edit.ParseServer("web1"), End: true},
		"members: [{name: web1, weight: 3}]}": {Server: edit.ParseServer("web1"), End: true, Weight: 3},
		"drained_members: [{name: web9,":      {Server: edit.ParseServer("web9"), Service: web, One: true, AllowAbsent: true},
		"has no real server":                  {Server: edit.ParseServer("web9"), Service: web, One: true},
	} {
		how, err := q.Edit(t.Context(), oneMember{}, nil, new(api.Document))
		if err != nil {
			t.Fatal(err)
		}
		r, err := edit.Apply([]byte(site), how)
		if err != nil {
			r = &edit.Result{Text: []byte(err.Error())}
		}
		if !strings.Contains(string(r.Text), want) {
			t.Errorf("%+v: got %s", q, r.Text)
		}
	}
}

// ownSite is a director with the agent web1 at 10.0.0.11, in the pool web.
type ownSite struct {
	Director
	text    []byte
	spec    *spec.Spec
	members []api.Member
}

func newOwnSite(t *testing.T, text string, weight uint32) *ownSite {
	t.Helper()
	if !strings.HasPrefix(text, "services:") {
		text = "services: []\n" + text
	}
	text = "vips: []\n" + text
	f, err := spec.ParseSpec("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	agent := &gossip.Agent{Pool: "web", Address: netip.MustParseAddr("10.0.0.11"), Weight: weight}
	return &ownSite{text: []byte(text), spec: &f.Spec,
		members: []api.Member{{Name: "web1", Agent: agent}, {Name: "l1", State: "alive", Distributor: &gossip.Distributing{Version: "1.2"}}}}
}

// Services reports each server without a weight as drained, as a director does.
func (o *ownSite) Services(context.Context) (*api.Services, error) {
	agent, out := o.members[0].Agent, new(api.Services)
	full := o.spec.Expand([]spec.Member{{Name: "web1", Pool: "web", Address: agent.Address, Weight: agent.Weight,
		VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}})
	for i, svc := range full.Services {
		list := api.Service{Name: svc.Name, Service: svc.Endpoint()}
		for j, r := range svc.RealServers {
			x := api.Server{Name: r.Name, Server: r.DestKey.String(), State: admin.In, Listed: j < len(o.spec.Services[i].RealServers)}
			if r.Addr == agent.Address {
				x.Node = "web1"
			}
			if r.InForce() == 0 {
				x.State, x.Drain = admin.Drained, &api.Drain{State: admin.Drained}
			}
			list.Servers = append(list.Servers, x)
		}
		out.Services = append(out.Services, list)
	}
	return out, nil
}

// run applies a request for web1, and returns its effects or its error, and its progress.
func (o *ownSite) run(t *testing.T, q Request) (string, *admin.DrainProgress) {
	t.Helper()
	q.Server, q.One = edit.ServerRef{Name: "web1"}, q.Service.Name != ""
	how, err := q.Edit(t.Context(), o, o.members, new(api.Document))
	if err != nil {
		t.Fatal(err)
	}
	r, err := edit.Apply(o.text, how)
	if err != nil {
		return err.Error(), new(admin.DrainProgress)
	}
	var out admin.Changed
	for _, e := range q.Effects(o.spec, r.Spec, o.members) {
		e.AddTo(&out)
	}
	o.text, o.spec = r.Text, r.Spec
	list, _ := o.Services(t.Context())
	report := q.Progress(o.spec, list, &api.Cluster{Spec: gossip.Spec{Version: "1.2"}, Members: o.members})
	return strings.Join(out.Effects, "; "), report.Result(func(*api.Service) bool { return true })
}

// servers returns the servers of services and pools for which keep is true, as SERVICE/ADDRESS.
func (o *ownSite) servers(t *testing.T, keep func(*api.Service, api.Server) bool) string {
	list, _ := o.Services(t.Context())
	var out []string
	for _, svc := range append(list.Services, Pools(o.spec.Distribution.PoolConfigs(), o.spec.Distribution.Drained, o.members)...) {
		for _, x := range svc.Servers {
			if host, _, _ := strings.Cut(x.Server, ":"); keep(&svc, x) {
				out = append(out, svc.Name+"/"+host)
			}
		}
	}
	return strings.Join(out, " ")
}

func webWith(keys string) string {
	return "services: [{name: web, address: 192.0.2.1, port: 80, " + keys + "}]\n"
}

func poolWith(name, servers string) string {
	return fmt.Sprintf("listeners: [{address: 0.0.0.0, port: 80}]\nroutes: [{pool: %s}]\n"+
		"pools: [{name: %[1]s, port: 80, real_servers: [%s]}]\n", name, servers)
}

func TestAHostIgnoresItsNameOnOtherHosts(t *testing.T) {
	const namesake = "{name: web1, address: 10.0.0.99}"
	for _, tc := range []struct {
		name, site, service string
		own, result         string
	}{
		{"next to its address", webWith("real_servers: [" + namesake + ", 10.0.0.11]"), "", "web/10.0.0.11", "10.0.0.99 is not affected"},
		{"in the named service", webWith("real_servers: [" + namesake + ", 10.0.0.11]"), "web", "web/10.0.0.11", "web/10.0.0.11 gets no"},
		{"next to its membership", webWith("pool: web, real_servers: [" + namesake + "]"), "", "web/10.0.0.11", "web/web1 gets no"},
		{"only elsewhere", webWith("real_servers: [" + namesake + "]"), "", "", "no service has a real server at an address"},
		{"only elsewhere in the named service", webWith("real_servers: [" + namesake + "]"), "web", "", "the service \"web\" has no"},
		{"its own name", webWith("real_servers: [{name: web1, address: 10.0.0.11}]"), "", "web/10.0.0.11", "web/web1 gets no"},
		{"in a pool", poolWith("app", namesake+", {name: a, address: 10.0.0.11}"), "", "app/10.0.0.11", "app/a gets no"},
		{"in the named pool", poolWith("app", namesake), "app", "", "has no real server"},
		{"for a host name", webWith("pool: web") + poolWith("app", "{name: web1, address: other.example}"), "", "web/10.0.0.11", "gets no"},
		{"its host name", poolWith("app", "{name: a, address: web1}"), "", "app/web1", "app/a gets no"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o, q := newOwnSite(t, tc.site, 1), Request{Self: true, Service: edit.Ref{Name: tc.service}}
			shown := o.servers(t, func(svc *api.Service, x api.Server) bool {
				own, _ := FindHost(o.spec, o.members, "web1").Select(svc)
				return slices.ContainsFunc(own.Servers, func(y api.Server) bool { return y.Server == x.Server })
			})
			result, progress := o.run(t, q)
			drained := o.servers(t, func(_ *api.Service, x api.Server) bool { return x.State == admin.Drained })
			if shown != tc.own || drained != tc.own || !strings.Contains(result, tc.result) {
				t.Errorf("shows %q and drains %q, want %q: %s", shown, drained, tc.own, result)
			}
			if tc.own != "" && progress.State != admin.Drained {
				t.Errorf("progress: %+v", progress)
			}
		})
	}
}

func TestAHostNeitherEndsNorAwaitsTheDrainOfItsNameOnAnotherHost(t *testing.T) {
	o := newOwnSite(t, webWith("pool: web, real_servers: [{name: web1, address: 10.0.0.99, drain: {self: true}}]"), 1)
	o.run(t, Request{Self: true})
	_, progress := o.run(t, Request{Self: true, End: true})
	drained := o.servers(t, func(_ *api.Service, x api.Server) bool { return x.State == admin.Drained })
	if drained != "web/10.0.0.99" || !progress.InService {
		t.Errorf("drained: %q; progress: %+v", drained, progress)
	}
}

// Distributors drain a name in all pools.
func TestAHostCannotDrainANameThatItSharesInPools(t *testing.T) {
	o := newOwnSite(t, `listeners: [{address: 0.0.0.0, port: 80}]
routes: [{path: /a, pool: app}, {pool: web}]
pools: [{name: web, port: 80}, {name: app, port: 80, real_servers: [{name: web1, address: 10.0.0.99}]}]
`, 1)
	if result, _ := o.run(t, Request{Self: true}); !strings.Contains(result, "also use the name web1 for another host") {
		t.Error(result)
	}
}

// No undrain changes these weights, so --wait must not wait for it.
func TestUndrainWithWeight0(t *testing.T) {
	for _, tc := range []struct {
		name, site string
		weight     uint32 // of the agent
		self       bool
	}{
		{"listed", webWith("real_servers: [{name: web1, address: 10.0.0.11, weight: 0}]"), 1, true},
		{"by the settings of a member", webWith("pool: web, members: [{name: web1, weight: 0}]"), 1, true},
		{"by the agent", webWith("pool: web"), 0, true},
		{"of a member, for an operator", webWith("pool: web, members: [{name: web1, weight: 0}]"), 1, false},
		{"in a pool", poolWith("web", "{name: web1, address: 10.0.0.11, weight: 0}"), 1, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := newOwnSite(t, tc.site, tc.weight)
			if _, progress := o.run(t, Request{Self: tc.self}); progress.State != admin.Drained {
				t.Errorf("after the drain: %+v", progress)
			}
			result, progress := o.run(t, Request{Self: tc.self, End: true})
			if !progress.InService || progress.Text != "web/web1 "+zeroWeightText {
				t.Errorf("after the undrain: %+v", progress)
			}
			if len(o.spec.Services) > 0 && result != "web/web1 is no longer drained, but "+zeroWeightText {
				t.Error(result)
			}
		})
	}
}
