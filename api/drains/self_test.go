package drains

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/gossip"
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
			how, err := q.Edit(t.Context(), oneMember{}, members, new(api.Document))
			if err != nil {
				t.Fatal(err)
			}
			if step[:at] == "self" {
				how = q.OfSelf(how, members)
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
