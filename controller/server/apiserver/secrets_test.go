package apiserver_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/secrettest"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/logtest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

const (
	sourceDeclaration = "sources: [{name: consul, addresses: [192.0.2.128/26]}, {name: other, addresses: [192.0.2.192/26]}]\n"
	sourceText        = `vips: [192.0.2.130]
services: [{name: shop, address: 192.0.2.130, port: 80, real_servers: [10.0.0.31], checks: [CHECK]}]
`
)

func changeBody(ch admin.Change) string {
	b, _ := json.Marshal(ch) // it has only strings and booleans
	return string(b)
}

// No output of a director shows a secret to another role than admin.
//
//test:heavy
func TestSecretsOfDirector(t *testing.T) {
	var log logtest.Buffer
	notifications, dir := make(chan string, 1000), t.TempDir()
	webhook := httptest.NewServer(secrettest.Webhook(notifications))
	defer webhook.Close()
	names := []string{"ECHO", secrettest.Echo(t), "WEBHOOK", webhook.URL, "GOSSIP", nettest.Free(t).String(), "PORT", "8000",
		"SERVER", ownAddress(),
		"{name: web, address", "{name: web, pool: blue, address",
		"PAGE", filepath.Join(dir, "page")}
	reg, logger := prometheus.NewRegistry(), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	d := apiserver.RunningWithAllParts(t, dir, secrettest.Mark(secrettest.Director, names...), logger, reg)
	s := serveSite(t, dir, d, d.Monitoring(reg), logger)

	specification := func() string {
		return secrettest.Mark(sourceDeclaration+secrettest.Services+secrettest.Distribution, names...)
	}
	source := func() string { // without servers, which the director would try to reach
		return secrettest.Mark(sourceText, "[10.0.0.31]", "[]", "CHECK", `{type: http, headers: ["X-Key: @@"]}`)
	}
	var first admin.Changed
	polltest.Until(t, "the director accepts changes", func() bool {
		status, body := s.send(s.url, "admin", "PUT /v1/spec", changeBody(admin.Change{Content: specification()}))
		if status == 400 {
			t.Fatal(body)
		}
		return status == 200 && json.Unmarshal([]byte(body), &first) == nil
	})
	for route, content := range map[string]string{"PUT /v1/spec": specification(), "PUT /v1/sources/consul": source()} {
		if status, body := s.send(s.url, "admin", route, changeBody(admin.Change{Content: content})); status != 200 || !secrettest.Has(body) {
			t.Fatalf("%s must show the secrets to an admin: %d %s", route, status, body)
		}
	}
	polltest.Until(t, "all checks, trackers, hooks and sinks have failed", func() bool { return everythingFails(t.Context(), d) })

	preview := changeBody(admin.Change{Content: specification(), DryRun: true})
	secrettest.SearchRoutes(t, apiserver.Table(d), map[string]secrettest.Request{
		"applySpecification": {Body: preview},
		"rollBack":           {Target: "/v1/history/" + first.Version + "/rollback", Body: `{}`},
		"rollBackChange":     {Body: `{"dry_run": true, "version": "` + first.Version + `"}`},
		"getSource":          {Target: "/v1/sources/consul"},
		"applySource":        {Target: "/v1/sources/consul", Body: changeBody(admin.Change{Content: source()})},
		"reportSource":       {Target: "/v1/sources/consul/report", Body: "{}"},
		"getSourceHistory":   {Target: "/v1/sources/consul/history"},
		"drainServer":        {Body: `{"server": "web1", "service": "web"}`},
		"undrainServer":      {Body: `{"server": "web1", "service": "web"}`},
		"getDrainProgress":   {Target: "/v1/servers/drain?server=web1&service=web"},
		"addBans":            {Body: `{"prefixes": ["203.0.113.7"]}`},
		"liftBans":           {Body: `{"prefixes": ["203.0.113.7"]}`},
		"getClient":          {Target: "/v1/clients/203.0.113.7"},
		"shiftShares":        {Body: `{"service": "web", "shares": {"blue": 100}, "dry_run": true}`},
		"handOver":           {Body: `{"to": "d1"}`},
	}, func(role, route, body string) (int, string) { return s.send(s.url, role, route, body) })

	if status, body := s.send(s.url, "admin", "PUT /v1/spec", changeBody(admin.Change{Content: specification()})); status != 200 {
		t.Fatal(body)
	}
	for name, q := range map[string]struct{ user, route, body, want string }{
		"a preview":          {"previewer", "PUT /v1/spec", preview, "Authorization: (hidden)"},
		"a parser's error":   {"previewer", "PUT /v1/spec", strings.ReplaceAll(preview, "Authorization:", "Authorization"), "(hidden)"},
		"the page's preview": {"operator", "POST /change", `{"op": "rollback", "try": true, "version": "` + first.Version + `"}`, "(hidden)"},
		"the metrics":        {"viewer", "GET /metrics", "", "drover_director_verdict"},
		"the charts":         {"viewer", "GET /charts", "", ""},
	} {
		_, body := s.send(s.url, q.user, q.route, q.body, "Content-Type", "application/json")
		secrettest.Search(t, name, body)
		if !strings.Contains(body, q.want) {
			t.Errorf("%s lacks %q: %.500s", name, q.want, body)
		}
	}
	secrettest.SearchPage(t, s.plain, "status", "cluster", "services", "verdict", "routing", "events", "history")
	for len(notifications) > 0 {
		secrettest.Search(t, "a notification", <-notifications)
	}
	secrettest.Search(t, "the log", log.String())
	for _, want := range []string{"user=admin address=127.0.0.1 action=change", "user=previewer address=127.0.0.1 action=preview",
		"user=source address=127.0.0.1 action=read_specification", "result=forbidden"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the audit trail lacks %q", want)
		}
	}
}

// ownAddress returns an address that is valid for a real server, and to which no packet leaves this host.
func ownAddress() string {
	list, _ := net.InterfaceAddrs() // without addresses, there is no route either
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() && p.Addr().IsGlobalUnicast() {
			return p.Addr().String()
		}
	}
	return "198.51.100.1"
}

// everythingFails reports whether each check, tracker, role hook and sink has a failure to report.
func everythingFails(ctx context.Context, d *apiserver.Server) bool {
	c, err := d.View.LocalCluster(ctx)
	if err != nil || len(c.Checks) < 4 || len(c.Trackers) == 0 || len(c.Hooks) == 0 {
		return false
	}
	for _, r := range c.Checks {
		if len(r.Servers) > 0 && r.Servers[0].Reason == "" {
			return false
		}
	}
	for i := range c.Notify {
		if c.Notify[i].Error == "" {
			return false
		}
	}
	return !slices.ContainsFunc(c.Trackers, func(t admin.Tracker) bool { return t.Reason == "" }) &&
		!slices.ContainsFunc(c.Hooks, func(h admin.Hook) bool { return h.Error == "" })
}

func TestNarrowRoles(t *testing.T) {
	s := startSite(t, siteText+sourceDeclaration)
	polltest.Until(t, "the director has its sources", func() bool {
		status, _ := s.send(s.url, "source", "GET /v1/sources/consul", "")
		return status == 200
	})
	const put = "PUT /v1/sources/consul"
	write := func(pairs ...string) string {
		return changeBody(admin.Change{Content: strings.NewReplacer(append(pairs, ", checks: [CHECK]", "")...).Replace(sourceText)})
	}
	with := func(keys string) string { return write("port: 80", "port: 80, "+keys) }
	before := s.server.Document().Content
	preview := changeBody(admin.Change{Content: before + "timeouts: {tcp: 9s}", DryRun: true})
	for name, tc := range map[string]struct {
		user, route, body string
		status            int
		want              string
	}{
		"preview":           {"previewer", "PUT /v1/spec", preview, 200, "9s"},
		"previewer applies": {"previewer", "PUT /v1/spec", changeBody(admin.Change{Content: siteText}), 403, "--dry-run"},
		"previewer's page":  {"previewer", "GET /", "", 403, "no access"},
		"own source":        {"source", put, with("scheduler: wlc, persistence: 1m, forwarding: direct, drain: {deadline: 1m}"), 200, "shop"},
		"other source":      {"source", "PUT /v1/sources/other", write(), 403, "other"},
		"read other source": {"source", "GET /v1/sources/other", "", 403, "other"},
		"other report":      {"source", "POST /v1/sources/other/report", "{}", 403, "other"},
		"other history":     {"source", "GET /v1/sources/other/history", "", 403, "other"},
		"force":             {"source", put, changeBody(admin.Change{Content: "{vips: [], services: []}", Force: true}), 403, "--force"},
		"masquerading":      {"source", put, with("forwarding: masquerade"), 403, "forwarding"},
		"of one server":     {"source", put, write("10.0.0.31", "{address: 10.0.0.31, forwarding: tunnel}"), 403, "forwarding"},
		"another VIP":       {"source", put, write("10.0.0.31", "192.0.2.10"), 403, "real server 192.0.2.10"},
		"hashing":           {"source", put, with("scheduler: mh"), 403, "sloppy_tcp"},
		"kernel module":     {"source", put, with("persistence: {timeout: 1m, engine: sip}"), 403, "services.persistence.engine (line 2)"},
		"merged key":        {"source", put, with("persistence: {<<: {engine: sip}}"), 403, "services.persistence.engine"},
		"script":            {"source", put, with("checks: {type: script, command: /bin/true}"), 403, "services.checks.command"},
		"hidden secret":     {"source", put, with("checks: {type: tcp, send: (hidden)}"), 400, "write the value itself"},
		"invalid":           {"source", put, changeBody(admin.Change{Content: "vips: ["}), 400, "source consul:1"},
		"admin keeps keys":  {"admin", put, with("forwarding: masquerade, scheduler: mh"), 200, "masquerade"},
	} {
		if status, body := s.send(s.url, tc.user, tc.route, tc.body); status != tc.status || !strings.Contains(body, tc.want) {
			t.Errorf("%s: got %d %s, want %d %s", name, status, body, tc.status, tc.want)
		}
	}
	if s.server.Document().Content != before {
		t.Error("the specification has changed")
	}
}
