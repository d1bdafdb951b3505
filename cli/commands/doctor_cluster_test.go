package commands

import (
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestDoctorExaminesEachHostOnce(t *testing.T) {
	responses := map[string]string{
		"/v1/daemon": `{"kind": "director", "operations": ["examineHost"]}`,
		"/v1/cluster?tables=false": `{"members": [
			{"name": "proxy1", "address": "10.0.0.1:7948", "state": "alive", "distributor": {}},
			{"name": "d1", "address": "10.0.0.1:7946", "state": "alive"},
			{"name": "agent1", "address": "10.0.0.1:7947", "state": "alive"},
			{"name": "web1", "address": "[fd00::11]:7946", "state": "alive"},
			{"name": "web2", "address": "10.0.0.12:7946", "state": "failed"},
			{"name": "retired", "address": "10.0.0.13:7946", "state": "left"}]}`,
		"/v1/doctor?node=d1":   `{"findings": []}`,
		"/v1/doctor?node=web1": `{"findings": [{"id": "route", "what": "a", "breaks": "b", "command": "c"}], "not_looked_at": ["the clock"]}`,
	}
	socket := filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, responses[r.URL.RequestURI()])
	}))
	const missed = "drover: web1: could not check the clock\n" +
		"drover: could not examine web2 (10.0.0.12): it is unreachable; run drover doctor there\n"
	status, out, errs := drover(t.Context(), "", "doctor", "--cluster", "--director", socket)
	if status != 1 || out != "web1: route: a: b. Fix on web1: c\n" || errs != missed {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
	for _, args := range []string{"--cluster --fix --director", "--director"} {
		if status, _, errs := drover(t.Context(), "", words("doctor "+args+" "+socket)...); status != 2 {
			t.Errorf("%s: exit status %d, %q", args, status, errs)
		}
	}
}
