package spec

import (
	"reflect"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Distributors receive the listeners, pools and routes of a specification unchanged, with names, placeholders and host:port.
func TestDistributionIsUnchanged(t *testing.T) {
	text := []byte(`vips: [10.0.0.100]
services: [{name: web, address: 10.0.0.100, port: 80, pool: distributors}]
listeners: [{address: 0.0.0.0, port: 80, response_headers: {set: {X-A: "b: c", X-B: "{path}"}}}]
pools: [{name: app, port: 8080, sticky: true, real_servers: [app.example:81]}, {name: api, port: 1, real_servers: [{address: db:82, resolve: one}, "x:83"]}]
routes: [{path: /a, strip_prefix: /a, request_headers: {set: {X-Real-IP: "{client}"}, remove: [X-B]}, pool: app}, {pool: api}]
`)
	s, err := ParseSpec("site.yaml", text)
	if err != nil {
		t.Fatal(err)
	}
	want, err := distconf.ParseShared("f", text)
	if err != nil {
		t.Fatal(err)
	}
	got, err := distconf.ParseShared("f", s.Spec.Distribution.Format())
	if err != nil {
		t.Fatalf("%v\n%s", err, s.Spec.Distribution.Format())
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the specification has\n%s\ninstead of\n%s", s.Spec.Distribution.Format(), text)
	}
}
