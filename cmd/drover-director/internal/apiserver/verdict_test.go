package apiserver

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/metricstest"
)

const guardedFile = `vips: [192.0.2.10]
services: [{name: web, address: 192.0.2.10, port: 80, min_servers: 1, real_servers: [10.0.0.11, 10.0.0.12]}]
`

func TestProbesAndServerMetrics(t *testing.T) {
	for _, perServer := range []bool{true, false} {
		own := fmt.Sprintf("director: {interface: eth0, socket: \"\"}\nhttp: {server_metrics: %t}\n", perServer)
		d, _, stop := running(t, t.TempDir(), own+guardedFile)
		h := d.Handler(prometheus.NewRegistry())
		for end := time.Now().Add(20 * time.Second); ; time.Sleep(20 * time.Millisecond) {
			status, text := request(h, "GET", "/readyz", "")
			if status == http.StatusOK {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("/readyz: %d %s", status, text)
			}
		}
		got := valuesOf(metricstest.Parse(t, h))
		_, verdict := got["drover_director_verdict"]
		_, server := got["drover_director_server_up 10.0.0.11 web"]
		if !verdict || server != perServer {
			t.Errorf("server_metrics %t: %v", perServer, got)
		}
		stop()
		if status, text := request(h, "GET", "/healthz", ""); status != http.StatusServiceUnavailable {
			t.Errorf("/healthz without the reconcile loop: %d %s", status, text)
		}
	}
}

// The review of changes also applies to a standalone director, whose specification is in its own file.
func TestReviewOnStandaloneDirector(t *testing.T) {
	_, ask, _ := running(t, t.TempDir(), "director: {interface: eth0, socket: \"\"}\n"+guardedFile)
	drain := func(text, address string) string {
		return strings.Replace(text, address, "{address: "+address+`, drain: {since: "2026-01-01T00:00:00Z"}}`, 1)
	}
	one := drain(guardedFile, "10.0.0.11")
	for i, tc := range []struct {
		change        api.Change
		status        int
		kept, outages int
	}{
		{api.Change{Content: one}, http.StatusOK, 0, 0},
		{api.Change{Content: drain(one, "10.0.0.12")}, http.StatusPreconditionFailed, 0, 0},
		{api.Change{Content: "vips: []\nservices: []\n", DryRun: true}, http.StatusPreconditionFailed, 0, 0},
		{api.Change{Content: guardedFile, KeepDrains: true}, http.StatusOK, 1, 0},
		{api.Change{Content: drain(one, "10.0.0.12"), AllowOutage: true}, http.StatusOK, 0, 1},
		{api.Change{Content: guardedFile}, http.StatusOK, 0, 0},
	} {
		var out api.Changed
		if status := ask("PUT", "/v1/spec", tc.change, &out); status != tc.status || len(out.KeptDrains) != tc.kept ||
			len(out.Outages) != tc.outages {
			t.Errorf("change %d: status %d, %+v", i, status, out)
		}
	}
}

func TestVerdictEventsIgnoreShortChanges(t *testing.T) {
	states := map[rune]string{'h': api.Healthy, 'd': api.Degraded, 'c': api.Critical, 'u': api.Undetermined}
	for _, tc := range []struct{ starting, later, want string }{
		{"cch", "hchh", ""},
		{"", "cccdhh", "ch"},
		{"hdd", "uud", "d"},
		{"ccc", "c", "c"},
	} {
		w, got := verdictWatch{reported: api.Healthy}, ""
		for i, c := range tc.starting + tc.later {
			if w.changed(states[c], i < len(tc.starting)) {
				got += string(c)
			}
		}
		if got != tc.want {
			t.Errorf("%s %s: reported %q, want %q", tc.starting, tc.later, got, tc.want)
		}
	}
}

// An outage can begin like a handover, so a large site must not wait for its usual interval then.
func TestVerdictPause(t *testing.T) {
	for _, row := range []struct {
		name, reported, code string
		want                 time.Duration
	}{
		{"no change", api.Degraded, "vip_claimed", maxVerdictInterval},
		{"a change", api.Healthy, "vip_claimed", verdictInterval},
		{"a VIP is moving", api.Degraded, "handover", verdictInterval},
	} {
		w := verdictWatch{reported: row.reported}
		v := api.Verdict{State: api.Degraded, Problems: []api.Problem{{Code: row.code, VIP: "192.0.2.1"}}}
		if got := w.pause(&v, 10_000); got != row.want {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}

func TestRivals(t *testing.T) {
	var r rivalTimes
	members := []api.Member{{Name: "d1", Active: []string{"a"}}, {Name: "d2", Holds: []string{"192.0.2.10"}}, {Name: "d3"}}
	start := time.Now()
	for _, after := range []time.Duration{0, time.Minute} {
		groups := []api.Group{{Name: "a", Active: "d1", VIPs: []string{"192.0.2.10"}}}
		r.mark(groups, members, "d3", start.Add(after))
		if got := groups[0].Rivals; len(got) != 1 || got[0] != (api.Rival{Name: "d2", Seconds: after.Seconds()}) {
			t.Errorf("after %s: %v", after, got)
		}
	}
}
