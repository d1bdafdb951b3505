package spec

import (
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

const distributed = `
vips: [10.0.0.100]
services: []
listeners: [{address: 0.0.0.0, port: 80}]
pools:
  - &app
    name: app # by the agents
    port: 8080
    checks: [{type: http, uri: "/a b: c"}]
  - {<<: *app, name: other, checks: [tcp], real_servers: [10.0.0.1, {address: 10.0.0.2, weight: 2}]}
routes:
  - {path: [/static, {regexp: '\.css$'}], pool: other}
  - {pool: app}
drained: [web1]
`

func TestDistribution(t *testing.T) {
	f, err := ParseSpec("f", []byte(strings.Replace(distributed, "/a b: c", "/a", 1)))
	if err != nil {
		t.Fatal(err)
	}
	d := f.Spec.Distribution
	if want := []string{
		`{name: app, port: 8080, checks: [{type: http, uri: "/a"}]}`,
		`{name: other, checks: [tcp], real_servers: [10.0.0.1, {address: 10.0.0.2, weight: 2}], port: 8080}`,
	}; !slices.Equal(d.Pools, want) {
		t.Errorf("got  %q\nwant %q", d.Pools, want)
	}
	again, err := ParseSpec("again", f.Spec.Format())
	if err != nil || !again.Spec.Equal(&f.Spec) || f.Spec.Hash() != again.Spec.Hash() {
		t.Errorf("%v, from\n%s", err, f.Spec.Format())
	}
	next := f.Spec.Clone()
	next.Distribution.Routes = next.Distribution.Routes[1:]
	next.Distribution.Drained = nil
	differences := []string{`- route: {path: ["/static", {regexp: "\\.css$"}], pool: other}`, "- drained: web1"}
	if got, want := Compare(&f.Spec, &next), differences; !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if f.Spec.Hash() == next.Hash() {
		t.Error("the hash does not know what distributors do")
	}
}

func TestDistributionErrorsHaveLocations(t *testing.T) {
	_, err := ParseSpec("f", []byte(distributed))
	if want := `f:9:32: pools[0] ("app"): checks[0] ("http"): uri: "/a b: c"`; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
	_, err = Parse("f", []byte("director: {interface: eth0}\nvips: []\nservices: []\nroutes: []\n"))
	if want := "f:4:9: routes: is a distributor option"; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

// A colon without a space belongs to the value, also at the end of a list in brackets, where the YAML library takes it for a mapping.
func TestRealServersWithColons(t *testing.T) {
	const text = "vips: []\nservices: []\nlisteners: [{address: 0.0.0.0, port: 80}]\nroutes: [{pool: a}]\npools: [{name: a, real_servers: [app:80, {address: unix:/run/b.sock}, unix:/run/a.sock]}]\n"
	f, err := ParseSpec("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	d, err := distconf.ParseShared("f", f.Spec.Distribution.Format())
	if err != nil {
		t.Fatalf("%v in\n%s", err, f.Spec.Distribution.Format())
	}
	p := &d.Pools[0]
	if len(p.Servers) != 2 || p.Servers[0].Socket != "/run/b.sock" || p.Servers[1].Socket != "/run/a.sock" || len(p.Names) != 1 || p.Names[0].Name != "app:80" {
		t.Errorf("got %+v from\n%s", p, f.Spec.Distribution.Format())
	}
}
