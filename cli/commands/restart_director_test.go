package commands

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// lastDirector serves the API of a director without a standby, and adds its changes to the log of systemctl.
func lastDirector(t *testing.T, log, mode string, lease float64) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/restart" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		before := filetest.Read(t, log)
		st := api.Cluster{Node: "d1", Mode: mode,
			Groups: []api.Group{{Name: "primary", Active: "d1", VIPs: []string{"192.0.2.10"}, BaseLease: lease, Eligible: true}}}
		if strings.Contains(before, "restart drover-director") {
			st.Started, st.Groups[0].Active = time.Now(), ""
		}
		if r.Method == http.MethodPost {
			body, _ := io.ReadAll(r.Body)
			first, _, _ := strings.Cut(string(body), `,"why"`)
			filetest.Write(t, log, before+strings.TrimSpace(r.URL.Path+" "+first)+"\n")
		}
		if err := json.NewEncoder(w).Encode(st); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestRestartOfAGroupWithoutStandby(t *testing.T) {
	const restart = "kill --kill-who=main --signal=KILL drover-director\nrestart drover-director\n" +
		`/v1/handover {"group":"primary","to":"d1"` + "\n"
	for _, c := range []struct {
		name, mode string
		lease      float64
		want       string
	}{
		{"a long lease", "lease", 3, "/v1/restart/release\n" + restart},
		{"a short lease", "lease", 0.35, restart},
		{"no lease", "priority", 3, restart},
	} {
		log := units(t, "drover-director")
		status, _, errs := drover(t.Context(), "", "restart", "--director", lastDirector(t, log, c.mode, c.lease), "director")
		if got := strings.TrimPrefix(filetest.Read(t, log), "is-active --quiet drover-director\n"); status != 0 || got != c.want {
			t.Errorf("%s: exit status %d, %q, and the calls\n%s", c.name, status, errs, got)
		}
	}
}

func TestFailedKillEndsTheRestart(t *testing.T) {
	log := units(t, "drover-director")
	script := filepath.Join(filepath.Dir(log), "systemctl")
	if err := os.WriteFile(script, []byte(filetest.Read(t, script)+`[ "$1" != kill ]`+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	status, _, _ := drover(t.Context(), "", "restart", "--director", lastDirector(t, log, "lease", 3), "director")
	if got := filetest.Read(t, log); status != 1 || !strings.HasSuffix(got, "--signal=KILL drover-director\n") {
		t.Errorf("exit status %d, and the calls\n%s", status, got)
	}
}
