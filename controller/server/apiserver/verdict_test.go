package apiserver

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/internal/admin"
)

const guardedFile = `vips: [192.0.2.10]
services: [{name: web, address: 192.0.2.10, port: 80, min_servers: 1, real_servers: [10.0.0.11, 10.0.0.12]}]
`

func TestProbesAndServerMetrics(t *testing.T) {
	for _, perServer := range []bool{true, false} {
		own := fmt.Sprintf("director: {interface: eth0, socket: \"\"}\nhttp: {server_metrics: %t}\n", perServer)
		d, _, stop := running(t, t.TempDir(), own+guardedFile)
		h := d.HandlerWithoutPage(prometheus.NewRegistry())
		for end := time.Now().Add(20 * time.Second); ; time.Sleep(20 * time.Millisecond) {
			status, text := request(h, "GET", "/readyz", "")
			if status == http.StatusOK {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("/readyz: %d %s", status, text)
			}
		}
		_, got := request(h, "GET", "/metrics", "")
		verdict := strings.Contains(got, "\ndrover_director_verdict ")
		server := strings.Contains(got, `drover_director_server_up{server="10.0.0.11",service="web"}`)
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
		change        admin.Change
		status        int
		kept, outages int
	}{
		{admin.Change{Content: one}, http.StatusOK, 0, 0},
		{admin.Change{Content: drain(one, "10.0.0.12")}, http.StatusPreconditionFailed, 0, 0},
		{admin.Change{Content: "vips: []\nservices: []\n", DryRun: true}, http.StatusPreconditionFailed, 0, 0},
		{admin.Change{Content: guardedFile, KeepDrains: true}, http.StatusOK, 1, 0},
		{admin.Change{Content: drain(one, "10.0.0.12"), AllowOutage: true}, http.StatusOK, 0, 1},
		{admin.Change{Content: guardedFile}, http.StatusOK, 0, 0},
	} {
		var out admin.Changed
		if status := ask("PUT", "/v1/spec", tc.change, &out); status != tc.status || len(out.KeptDrains) != tc.kept ||
			len(out.Outages) != tc.outages {
			t.Errorf("change %d: status %d, %+v", i, status, out)
		}
	}
}
