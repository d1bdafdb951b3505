package server

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/drover-lb/drover/distributor/check"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/risefall"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestReplicaIsNoFailureUntilItStops(t *testing.T) {
	for _, c := range []struct {
		name, pool, check string
		want              bool
	}{
		{"a marked check", "", ", selects_role: true", true},
		{"one backup, failing closed", ", backups: one, fail_closed: true", "", true},
		{"an ordinary pool", "", "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }))
			defer replica.Close()
			f, err := distconf.Parse("f.yaml", fmt.Appendf(nil, `
listeners: [{address: 127.0.0.1, port: 80}]
routes: [{pool: db}]
pools:
  - {name: db%s, checks: {type: http, interval: 20ms, timeout: 1m%s},
     real_servers: [{name: a, address: %[3]q}, {name: b, address: "127.0.0.2:1", backup: true}]}`,
				c.pool, c.check, replica.Listener.Addr()))
			if err != nil {
				t.Fatal(err)
			}
			checker := check.New(t.Context(), probe, slog.New(slog.DiscardHandler))
			t.Cleanup(checker.Wait)
			checker.Use(f, func(int, int, bool) {})
			result := func() check.Result { return checker.Results()[[2]string{"db", "a"}][0] }
			polltest.Until(t, "the replica is down", func() bool { return result().Track.State == risefall.Down })
			if got := result().OtherRole; got != c.want {
				t.Errorf("other role: %t", got)
			}
			replica.Close()
			polltest.Until(t, "it has failed", func() bool { return !result().OtherRole })
		})
	}
}
