package access

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// audited is a monitor with its log.
type audited struct {
	*Monitor
	log strings.Builder
}

func newAudited(t *testing.T) *audited {
	a := new(audited)
	a.Monitor = NewMonitor("test", slog.New(slog.NewTextHandler(&a.log, nil)))
	t.Cleanup(a.Flush)
	return a
}

// send sends a request that gets a status, and returns its duration.
func (a *audited) send(method, from, user string, action Action, status int) time.Duration {
	r, start := httptest.NewRequest(method, "/v1/spec?token=secret", nil), time.Now()
	r.RemoteAddr = from
	a.Audit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		AuditName(r.Context(), user)
		if action != "" {
			AuditAction(r.Context(), action)
		}
		w.WriteHeader(status)
	})).ServeHTTP(httptest.NewRecorder(), r)
	return time.Since(start)
}

func TestAuditTrail(t *testing.T) {
	const remote = "192.0.2.7:4000"
	for name, tc := range map[string]struct {
		method, from, user string
		action             Action
		status             int
		want               string
	}{
		"change":         {"PUT", remote, "ci", "", 200, `user=ci address=192.0.2.7 action=change route="PUT /v1/spec" status=200 result=ok`},
		"failed change":  {"PUT", remote, "ci", "", 503, "result=failed"},
		"read on socket": {"GET", "@", "root", ReadSpec, 200, "user=root address=socket action=read_specification"},
		"unknown token":  {"GET", remote, "", "", 401, "result=unauthenticated"},
		"forbidden":      {"GET", remote, "vera", "", 403, "result=forbidden"},
		"invalid":        {"GET", remote, "vera", "", 400, "result=rejected"},
		"query":          {"GET", remote, "vera", "", 200, ""},
		"probe":          {"GET", "@", "", "", 404, ""},
	} {
		a := newAudited(t)
		a.send(tc.method, tc.from, tc.user, tc.action, tc.status)
		if got := a.log.String(); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") || strings.Contains(got, "secret") {
			t.Errorf("%s: logged %q, want %q", name, got, tc.want)
		}
	}
}

func TestRepeatedFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAudited(t)
		for i := range maxRepeats + 5 {
			took := a.send("GET", fmt.Sprintf("[2001:db8::%x]:4000", i+1), "", "", 401)
			if (took > 0) != (i >= maxRepeats) {
				t.Errorf("failure %d took %s", i+1, took)
			}
		}
		for range 2 * maxRepeats {
			if a.send("PUT", "[2001:db8::1]:4000", "ci", "", 200)+a.send("GET", "[2001:db8::1]:4000", "ci", "", 200) > 0 {
				t.Error("a valid token is slowed down")
			}
		}
		time.Sleep(3 * firstSummary)
		synctest.Wait()
		log := a.log.String()
		if strings.Count(log, "status=401") != maxRepeats || strings.Count(log, "status=200") != 2*maxRepeats ||
			!strings.Contains(log, "address=2001:db8::/64") || !strings.Contains(log, "count=5 ") {
			t.Errorf("logged:\n%s", log)
		}
		if a.send("GET", "[2001:db8::1]:4000", "", "", 401) > 0 {
			t.Error("the series has not ended")
		}
		reg, total := prometheus.NewPedanticRegistry(), 0.0
		reg.MustRegister(a.Monitor)
		families, err := reg.Gather()
		for _, m := range families[0].GetMetric() {
			total += m.GetCounter().GetValue()
		}
		if err != nil || total != 3*maxRepeats+6 {
			t.Errorf("counted %v requests, %v", total, err)
		}
	})
}

func TestFailuresFromManyAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAudited(t)
		for i := range 2 * maxSeries {
			a.send("PUT", fmt.Sprintf("10.0.%d.%d:4000", i/256, i%256), "", "", 404)
		}
		if n := strings.Count(a.log.String(), "\n"); n != maxSeries+maxRepeats {
			t.Errorf("logged %d lines", n)
		}
	})
}
