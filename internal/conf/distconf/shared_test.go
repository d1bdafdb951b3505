package distconf

import (
	"net/netip"
	"reflect"
	"testing"
)

func TestShared(t *testing.T) {
	own, err := Parse("/etc/drover/distributor.yaml", []byte(`
distributor: {threads: 3}
cluster: {name: l1, address: 10.0.0.41, key_file: k, voters: [{name: d1, address: 10.0.0.5}]}
`))
	if err != nil || !own.Replicated {
		t.Fatalf("got %+v, %v", own, err)
	}
	shared, err := ParseShared("/etc/drover/distributor.yaml", []byte(`
vips: [10.0.0.100]
services: [{name: web, anything: 1}]
listeners: [{address: 0.0.0.0, port: 443, protocol: https, certificates: [{cert: a.pem, key: a.key}]}]
pools: [{name: app, port: 8080}, {name: old, port: 80, real_servers: [10.0.0.9]}]
routes: [{path: /old, pool: old}, {pool: app}]
`))
	if err != nil || shared.Warnings != nil {
		t.Fatalf("got %+v, %v", shared, err)
	}
	f := own.With(shared).WithMembers([]Member{{Name: "web1", Pool: "app", Address: netip.MustParseAddr("10.0.0.11"), Weight: 2}})
	if f.Distributor.Threads != 3 || len(f.Routes) != 2 || f.Listeners[0].Certificates[0].Cert != "/etc/drover/a.pem" {
		t.Errorf("got %+v", f)
	}
	if s := f.Pools[0].Servers; len(s) != 1 || s[0].Name != "web1" || s[0].Address.String() != "10.0.0.11:8080" || s[0].Weight != 2 {
		t.Errorf("got %+v", s)
	}
	for text, want := range map[string]string{
		"pools: [{name: a, prot: 1}]": `f:1:19: pools[0]: unknown field "prot": did you mean port?`,
		"listeners: [{address: 0.0.0.0, port: 80}]\npools: [{name: a}]\nroutes: [{pool: a}]": `f:2:9: pools[0] ("a"): port: is required: the port of the members from the cluster`,
	} {
		if _, err := ParseShared("f", []byte(text)); err == nil || err.Error() != want {
			t.Errorf("%s\ngot  %v\nwant %s", text, err, want)
		}
	}
}

// A specification supports everything that a distributor's own file supports.
func TestSharedSupportsAllSettings(t *testing.T) {
	const text = `
listeners:
  - {address: 0.0.0.0, port: 80, request_id: true, compression: {types: [text/*]}}
  - {address: 0.0.0.0, port: 443, protocol: https, acme: {email: admin@example.com, ca: ca.pem}}
pools:
  - {name: app, port: 8080, lenient_responses: true, real_servers: [10.0.0.9]}
  - {name: next, port: 8080, real_servers: [10.0.0.10]}
routes:
  - {path: {regexp: '^/item/([0-9]+)$'}, rewrite: "/products?id=$1", pool: app}
  - {path: {regexp: '^/blog/(.+)$'}, redirect: "https://blog.example.com/$1"}
  - {host: www.example.com, pool: app, mirror: {pool: next, percent: 5}, compression: false}
  - {pool: app}
`
	own, err := Parse("/etc/drover/distributor.yaml", []byte(text))
	if err != nil || own.Warnings != nil {
		t.Fatalf("got %v, %v", err, own.Warnings)
	}
	shared, err := ParseShared("/etc/drover/distributor.yaml", []byte(text))
	if err != nil || shared.Warnings != nil {
		t.Fatalf("got %v, %v", err, shared.Warnings)
	}
	for i := range shared.Pools { // ports for members from the cluster, which a file has only in a cluster
		shared.Pools[i].Port = 0
	}
	if !reflect.DeepEqual(own.Listeners, shared.Listeners) || !reflect.DeepEqual(own.Pools, shared.Pools) || !reflect.DeepEqual(own.Routes, shared.Routes) {
		t.Errorf("got\n%+v\nwant\n%+v", shared, own)
	}
	if got := shared.Listeners[1].ACME; len(got.Names) != 1 || got.Names[0] != "www.example.com" || got.CA != "/etc/drover/ca.pem" {
		t.Errorf("got %+v", got)
	}
}
