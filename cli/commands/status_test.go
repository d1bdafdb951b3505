package commands

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cli/status"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// standaloneDirector responds like a standalone director.
func standaloneDirector(t *testing.T) string {
	return fakeDirector(t, map[string]string{
		"/v1/cluster": `{"node": "d1", "mode": "standalone", "spec": {"version": "7.1"},
			"problems": [{"code": "notice", "severity": "notice", "text": "the disk is full"}],
			"notify": [{"name": "ops", "kind": "webhook", "failing_since": "2026-03-01T11:55:00Z", "last_error": "no route to host"}],
			"groups": [{"name": "default", "vips": ["192.0.2.10", "192.0.2.11"], "active": "d1", "role": "active"}],
			"members": [{"name": "d1", "role": "director", "state": "alive", "active": ["default"], "routing": {"vips": ["198.51.100.10"], "table": "a", "error": "the speaker is busy",
				"routers": [{"address": "10.0.0.1", "as": 65000, "state": "established", "since": "2026-03-01T11:00:00Z", "bfd": "up"},
				{"address": "10.0.0.2", "as": 65000, "state": "active", "since": "2026-03-01T11:59:00Z", "why": "the router does not speak BGP at port 179: connection refused"}]}}]}`,
		"/v1/status": `{"version": "1.2.3", "started": "2026-03-01T11:00:00Z", "ready": true, "healthy": false,
			"summary": "1 of 2 VIPs held, 1 services, 2 real servers",
			"file": {"path": "/etc/drover/director.yaml", "hash": "ab", "loaded": "2026-03-01T11:30:00Z", "rejected": "director.yaml:3:5: unknown key \"vip\"", "warnings": ["director.yaml:7: a VIP without a service"]},
			"vips": [{"address": "192.0.2.10/32", "interface": "eth0", "state": "held", "since": "2026-03-01T11:00:01Z", "carrier": true},
				{"address": "192.0.2.11/32", "interface": "eht0", "state": "no interface", "since": "2026-03-01T11:00:01Z", "carrier": false, "error": "there is no interface eht0"},
				{"address": "198.51.100.10/32", "interface": "lo", "state": "held", "since": "2026-03-01T11:00:01Z", "carrier": true}],
			"strangers": ["TCP 192.0.2.99:22"], "reconcile": {"error": "the kernel does not answer"}, "pending": []}`,
		"/v1/services": `{"pools": [], "services": [
			{"name": "web", "service": "TCP 192.0.2.10:80", "scheduler": "rr", "state": "in", "counts": {"active": 3}, "servers": [
			{"name": "web1", "server": "10.0.0.11:80", "weight": 1, "state": "in", "counts": {"active": 3}, "last_check": {"type": "http", "reply": "200", "took_seconds": 0.002, "times_down": 1}},
			{"name": "web2", "server": "10.0.0.12:80", "state": "out", "since": "2026-03-01T11:59:00Z", "reasons": [{"source": "check", "text": "is down: connection refused"}]}]}]}`,
		"/v1/routing": `{"vips": ["198.51.100.10"], "error": "the speaker is busy", "routers": [{"address": "10.0.0.1", "as": 65000, "state": "established", "since": "2026-03-01T11:00:00Z", "bfd": "up"},
			{"address": "10.0.0.2", "as": 65000, "state": "active", "since": "2026-03-01T11:59:00Z", "why": "the router does not speak BGP at port 179: connection refused"}]}`,
		"/v1/notify": `[{"name": "ops", "kind": "webhook", "failing_since": "2026-03-01T11:55:00Z", "last_error": "no route to host"}]`,
	})
}

func TestStatusOfStandaloneDirector(t *testing.T) {
	url := standaloneDirector(t)
	status, out, errs := drover(t.Context(), "", "status", "--director", url)
	if status != 0 || errs != "" {
		t.Fatalf("%d, %s, %s", status, out, errs)
	}
	for _, want := range []string{"192.0.2.10 ", "there is no interface eht0", "HTTP 200 in 2ms, went down once", "web2",
		"is down: connection refused", "WARNING: the new configuration is rejected"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	status, out, errs = drover(t.Context(), "", "status", "-o", "json", "--director", url)
	var got map[string]json.RawMessage
	if err := json.Unmarshal([]byte(out), &got); err != nil || status != 0 || errs != "" {
		t.Errorf("%d, %s, %s", status, out, errs)
	}
	for _, key := range []string{"version", "started", "ready", "healthy", "summary", "file", "vips", "strangers", "reconcile",
		"pending", "services", "notify", "routing"} {
		if got[key] == nil {
			t.Errorf("no key %q in\n%s", key, out)
		}
	}
}

func TestPrintStandaloneStatus(t *testing.T) {
	d, err := api.NewClient(standaloneDirector(t))
	if err != nil {
		t.Fatal(err)
	}
	v := status.Director{Cluster: new(api.Cluster), Local: new(directorstatus.Status), Services: new(api.Services),
		Now: now.Add(30 * time.Second)}
	for path, out := range map[string]any{"/v1/cluster": v.Cluster, "/v1/status": v.Local, "/v1/services": v.Services} {
		if err := d.Do(t.Context(), "GET", path, nil, out); err != nil {
			t.Fatal(err)
		}
	}
	v.Result = *verdictOf(&v)
	var b strings.Builder
	if err := v.Print(&b); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "status-standalone.golden", b.String())
}

// The headline reports a service that is out even if the director is healthy.
func TestHeadline(t *testing.T) {
	server := func(state string) api.Server { return api.Server{State: state} }
	service := func(state string, servers ...api.Server) api.Service {
		return api.Service{State: state, Servers: servers}
	}
	for _, tc := range []struct {
		services []api.Service
		more     string
		want     string
	}{
		{nil, "", "1 of 1 VIP served; healthy"},
		{[]api.Service{service(admin.In, server(admin.In), server(api.Out))}, "",
			"1 of 1 VIP served, 1 of 1 service in, 1 of 2 real servers in; degraded: 1 real server out"},
		{[]api.Service{service(api.Out, server(api.Out))}, "",
			"1 of 1 VIP served, 0 of 1 service in, 0 of 1 real server in; critical: 1 service out"},
		{[]api.Service{service(api.Out), service(admin.In, server(admin.In)), service(api.Out, server(admin.Drained))},
			"; new configuration rejected",
			"1 of 1 VIP served, 1 of 3 services in, 1 of 2 real servers in; critical: 2 services out"},
		{[]api.Service{{State: admin.In, Servers: []api.Server{server(admin.In)}, Reasons: []api.Reason{{Code: api.ReasonSorry}}}}, "",
			"1 of 1 VIP served, 0 of 1 service in, 1 of 1 real server in; critical: 1 service out"},
		{[]api.Service{service(admin.In, server(admin.In), api.Server{State: api.Out, Drain: &api.Drain{}})}, "",
			"1 of 1 VIP served, 1 of 1 service in, 1 of 2 real servers in; degraded: too few real servers"},
	} {
		v := status.Director{Cluster: &api.Cluster{Node: "d1", Groups: []api.Group{{Name: "default", Active: "d2", VIPs: []string{"192.0.2.10"}}}},
			Local: &directorstatus.Status{Ready: true, Healthy: true,
				Summary: "active for a; standby for b; 0 of 1 VIPs held, 9 services, 9 real servers" + tc.more},
			Services: &api.Services{Services: tc.services}}
		v.Result = *verdictOf(&v)
		if got := v.Headline(); got != tc.want {
			t.Errorf("got  %s\nwant %s", got, tc.want)
		}
	}
}

func TestStatusWithNullResponse(t *testing.T) {
	d := newDirector(t, 200, `{"kind":"director"}`, `{"node":"d1"}`, `null`, `null`, `{"state":"healthy"}`)
	if status, out, errs := drover(t.Context(), "", "status", "-o", "json", "--director", d.url); status != 0 || !strings.Contains(out, "d1") {
		t.Errorf("got status %d, %q and %q", status, out, errs)
	}
}
