package commands

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cli/status"
	"github.com/drover-lb/drover/internal/admin"
)

func TestStatusCheck(t *testing.T) {
	const problem = `"problems": [{"severity": "critical", "text": "service web serves no clients", "cause": "a|b\nc"}]`
	for _, tc := range []struct {
		director string
		status   int
		want     string
	}{
		{newDirector(t, http.StatusOK, `{"state": "healthy", "counts": "1 of 1"}`).url, 0, "OK - healthy; 1 of 1\n"},
		{newDirector(t, http.StatusOK, `{"state": "degraded", "summary": "draining"}`).url, 1, "WARNING - degraded: draining\n"},
		{newDirector(t, http.StatusOK, `{"state": "critical", `+problem+`}`).url, 2,
			"CRITICAL - critical (service web serves no clients: a/b; c)"},
		{standaloneDirector(t), 2, "CRITICAL - 1 VIP not served"},
		{newDirector(t, http.StatusInternalServerError, `{"error": "broken"}`).url, 3, "UNKNOWN - broken\n"},
		{filepath.Join(t.TempDir(), "missing.sock"), 3, "UNKNOWN - "},
	} {
		status, out, errs := drover(t.Context(), "", "status", "--check", "--director", tc.director)
		if status != tc.status || !strings.HasPrefix(out, tc.want) || strings.Count(out, "\n") != 1 || errs != "" {
			t.Errorf("exit status %d, %q, %q; want %d, %q", status, out, errs, tc.status, tc.want)
		}
	}
	if status, _, errs := drover(t.Context(), "", "status", "--check", "--bogus"); status != 3 || !strings.Contains(errs, "--bogus") {
		t.Errorf("an unknown option: exit status %d, %q", status, errs)
	}
}

// The status of a healthy cluster stays short, however many nodes and real servers it has.
func TestHealthyStatusIsShort(t *testing.T) {
	c := &api.Cluster{Node: "d1", Mode: "lease",
		Groups: []api.Group{{Name: "default", VIPs: []string{"192.0.2.10"}, Active: "d1", Eligible: true, Votes: []api.Vote{{Voter: "d1"}}}}}
	for _, name := range []string{"d1", "d2", "d3"} {
		c.Members = append(c.Members, api.Member{Name: name, Role: "director", State: "alive", Voter: true})
	}
	web := api.Service{Name: "web", Service: "TCP 192.0.2.10:80", State: admin.In}
	for range 40 {
		c.Members = append(c.Members, api.Member{Name: "web", Role: "realserver", State: "alive"})
		web.Servers = append(web.Servers, api.Server{Name: "web", State: admin.In})
	}
	for _, wide := range []bool{false, true} {
		v := status.Director{Cluster: c, Local: &directorstatus.Status{Ready: true, Healthy: true},
			Services: &api.Services{Services: []api.Service{web}},
			Now:      time.Now(), Wide: wide}
		v.Result = *verdictOf(&v)
		var b strings.Builder
		if err := v.Print(&b); err != nil {
			t.Fatal(err)
		}
		text := b.String()
		if !strings.Contains(text, "; healthy\n") || (strings.Count(text, "\n") > 12) != wide || strings.Contains(text, "VOTES FOR") != wide {
			t.Errorf("wide %t:\n%s", wide, text)
		}
	}
}
