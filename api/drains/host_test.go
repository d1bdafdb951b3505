package drains

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// staticDirector has neither pool members nor a history.
type staticDirector struct{ Director }

func (staticDirector) Services(context.Context) (*api.Services, error) { return &api.Services{}, nil }

const hostsSite = `vips: [192.0.2.10]
services:
  - {name: http, address: 192.0.2.10, port: 80, real_servers: [{name: web2, address: 10.0.0.2}, {name: front, address: 10.0.0.1}]}
  - {name: https, address: 192.0.2.10, port: 443, real_servers: [10.0.0.1, {address: 10.0.0.2, weight: 0}, 10.0.0.3, "10.0.0.4"]}
  - name: nat
    address: 192.0.2.10
    port: 81
    forwarding: masquerade
    real_servers: [{name: blue, address: 10.0.0.3, port: 1}, {name: green, address: 10.0.0.3, port: 2}]
listeners: [{address: 0.0.0.0, port: 80}]
routes: [{path: /a, pool: a}, {path: /h, pool: http}, {pool: b}]
pools:
  - {name: http, port: 8000, real_servers: [{name: app1, address: 10.0.0.9}, {name: front, address: 10.0.0.8}]}
  - {name: a, port: 8080, real_servers: [10.0.0.2, {name: s1, address: 10.0.0.1}, {name: local, address: 127.0.0.1}]}
  - {name: b, port: 9090, real_servers: [10.0.0.1, {name: s1, address: 10.0.0.4}, 127.0.0.1]}
`

func TestDrainOfHost(t *testing.T) {
	members := []api.Member{{Name: "web1", Agent: &gossip.Agent{Address: netip.MustParseAddr("10.0.0.1")}}}
	apply := func(text string, q Request) (string, string, error) {
		change, err := q.Edit(t.Context(), staticDirector{}, members, &api.Document{})
		if err != nil {
			return "", "", err
		}
		r, err := edit.Apply([]byte(text), change)
		if err != nil {
			return "", "", err
		}
		f, err := spec.ParseSpec("", r.Text)
		if err != nil {
			return "", "", err
		}
		var drained []string
		for _, svc := range f.Spec.Services {
			for _, x := range svc.RealServers {
				if x.Drain.On {
					drained = append(drained, svc.Name+"/"+x.Name)
				}
			}
		}
		if f.Spec.Services[1].RealServers[1].Weight != 0 {
			t.Errorf("%+v has changed the weight of an alias", q)
		}
		return string(r.Text), strings.Join(append(drained, f.Spec.Distribution.Drained...), " "), nil
	}
	for _, tc := range []struct{ service, server, want string }{
		{"", "web1", "http/front https/10.0.0.1 10.0.0.1:9090"}, // an agent; s1 is also another host
		{"https", "web1", "https/10.0.0.1"},
		{"", "web2", "http/web2 https/10.0.0.2 10.0.0.2:8080"}, // the only name of its address
		{"http", "web2", "http/web2"},
		{"http", "app1", "app1"}, // only in the pool with the name of the service
		{"http", "front", "http/front"},
		{"", "blue", "nat/blue"}, // one of two programs on a host
		{"", "s1", "s1"},         // two hosts
		{"", "local", "local"},
		{"", "10.0.0.3", "https/10.0.0.3 nat/blue nat/green"},
		{"", "10.0.0.3:2", "nat/green"},
	} {
		q := Request{Service: edit.Ref{Name: tc.service}, One: tc.service != "", Server: edit.ParseServer(tc.server)}
		text, got, err := apply(hostsSite, q)
		if err != nil || got != tc.want {
			t.Errorf("drain %s %s: %q, %v; want %q", tc.service, tc.server, got, err, tc.want)
		}
		q.End = true
		if _, got, err = apply(text, q); err != nil || got != "" {
			t.Errorf("undrain %s %s leaves %q, %v", tc.service, tc.server, got, err)
		}
	}
	q := Request{Service: edit.Ref{Name: "nat"}, One: true, Server: edit.ParseServer("web1")}
	if _, _, err := apply(hostsSite, q); !errors.Is(err, ErrNoServer) {
		t.Errorf("a service without the host: %v", err)
	}
	for name, option := range map[string]Request{
		"then remove": {Policy: func(p *spec.DrainPolicy) { p.Remove = true }},
		"weight":      {End: true, Weight: 2},
	} {
		t.Run(name+" in a pool", func(t *testing.T) {
			option.Service, option.One, option.Server = edit.Ref{Name: "a"}, true, edit.ParseServer("local")
			_, _, err := apply(hostsSite, option)
			if refused, ok := errors.AsType[*admin.Error](err); !ok || refused.Code != admin.Unsupported {
				t.Errorf("got %v", err)
			}
		})
	}
}
