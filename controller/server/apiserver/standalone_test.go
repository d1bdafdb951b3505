package apiserver

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// running starts a standalone director with the files in dir, and returns a function that sends API requests. stop stops the director.
func running(t *testing.T, dir, text string) (d *Server, ask func(method, target string, in, out any) int, stop func()) {
	t.Helper()
	d = joined(t, dir, text)
	h := d.HandlerWithoutPage(prometheus.NewRegistry())
	stop = runtest.Start(t, func(ctx context.Context) error { return d.whole().Run(ctx) })
	ask = func(method, target string, in, out any) int {
		t.Helper()
		b, err := json.Marshal(in)
		if err != nil {
			t.Fatal(err)
		}
		status, got := request(h, method, target, string(b))
		if err := json.Unmarshal([]byte(got), out); err != nil {
			t.Fatalf("%s %s: %d %q: %v", method, target, status, got, err)
		}
		if status != 200 {
			t.Logf("%s %s: %d %s", method, target, status, got)
		}
		return status
	}
	return d, ask, stop
}

// Edits, history and rollback work although the services are defined in the director's own file, and a change of that file takes precedence.
func TestEditsOfStandaloneDirector(t *testing.T) {
	const text = `director: {interface: eth0, socket: ""}
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, scheduler: rr, real_servers: [10.0.0.11, 10.0.0.12]}
`
	dir := t.TempDir()
	d, ask, stop := running(t, dir, text)
	// specifications waits until the specification has some texts, and not others.
	inForce := func(want string, not ...string) (doc api.Document) {
		t.Helper()
		for end := time.Now().Add(20 * time.Second); ; time.Sleep(20 * time.Millisecond) {
			ask("GET", "/v1/spec", nil, &doc)
			ok := strings.Contains(doc.Content, want)
			for _, s := range not {
				ok = ok && !strings.Contains(doc.Content, s)
			}
			if ok {
				return doc
			}
			if time.Now().After(end) {
				t.Fatalf("the specification has no %q, or has %q:\n%s", want, not, doc.Content)
			}
		}
	}
	reload := func(text string) {
		t.Helper()
		filetest.Write(t, d.Config, text)
		f, err := spec.Load(d.Config)
		if err != nil {
			t.Fatal(err)
		}
		if err := d.whole().SetFile(t.Context(), f); err != nil {
			t.Fatal(err)
		}
	}

	doc := inForce("10.0.0.12")
	if !doc.Replicated || doc.Version != "" || doc.Path != d.Config {
		t.Errorf("before any edit: %+v", doc)
	}
	var changed admin.Changed
	edit := func(old, new string) {
		t.Helper()
		if ask("PUT", "/v1/spec", admin.Change{Content: strings.Replace(inForce("").Content, old, new, 1), Who: "me", What: "an edit"},
			&changed) != 200 {
			t.Fatal("the edit was rejected")
		}
	}
	edit("- 10.0.0.12", "- {address: 10.0.0.12, drain: true}")
	inForce("{address: 10.0.0.12, drain: true}")
	var diff api.Diff
	if ask("GET", "/v1/diff", nil, &diff); strings.Join(diff.Edits, "\n") != "- service web: real server 10.0.0.12\n+ service web: real server {address: 10.0.0.12, drain: true}" {
		t.Errorf("differences from the file: %q", diff.Edits)
	}

	// The file changes something else, and the edit stays, after a restart too.
	reload(strings.Replace(text, "scheduler: rr", "scheduler: wlc", 1))
	inForce("scheduler: wlc", "- 10.0.0.12")
	stop()
	d, ask, stop = running(t, dir, strings.Replace(text, "scheduler: rr", "scheduler: wlc", 1))
	inForce("{address: 10.0.0.12, drain: true}", "scheduler: rr")

	// A conflicting change of the file overrides the edit, and the former content of the file does not bring the edit back.
	edit("- 10.0.0.11", "- {address: 10.0.0.11, weight: 5}")
	inForce("weight: 5")
	reload(strings.Replace(text, "10.0.0.11,", "{address: 10.0.0.11, weight: 7},", 1))
	inForce("weight: 7", "weight: 5")
	reload(text)
	inForce("- 10.0.0.11\n", "weight:")

	var history []api.Entry
	if ask("GET", "/v1/history", nil, &history); len(history) < 3 || history[len(history)-1].Who != "drover-director" {
		t.Errorf("history: %+v", history)
	}
	if ask("POST", "/v1/history/"+url.PathEscape(history[len(history)-1].Version)+"/rollback", admin.Change{Who: "me"}, &changed) != 200 {
		t.Error("the rollback was rejected")
	}
	inForce("- 10.0.0.12\n", "drain", "weight:")

	var c api.Cluster
	if ask("GET", "/v1/cluster", nil, &c); len(c.Groups) != 1 || c.Groups[0].Active != c.Node || len(c.Groups[0].VIPs) != 1 || len(c.Warnings) > 0 {
		t.Errorf("status: %+v", c)
	}
	for target, in := range map[string]any{"/v1/handover": gossip.Handover{}, "/v1/maintenance": api.Maintenance{On: true},
		"/v1/keys": api.Key{Op: "list"}} {
		var rejected admin.Error
		if status := ask("POST", target, in, &rejected); status != 422 || !strings.HasPrefix(rejected.Text, "this is a standalone director: ") {
			t.Errorf("%s: %d %s", target, status, rejected.Text)
		}
	}
	stop()
	for _, e := range d.events.After(t.Context(), 0) {
		if e.Level != strings.ToLower(slog.LevelInfo.String()) {
			t.Errorf("event: %+v", e)
		}
	}
}
