package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// The maintenance response and the rate limit reject as many requests as the broken server fails.
func TestVerdictNamesServerWithErrors(t *testing.T) {
	t.Parallel()
	serve := func(status int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	socket, at, good, bad := filepath.Join(t.TempDir(), "s"), nettest.Free(t), serve(200), serve(500)
	start(t, fmt.Sprintf(`distributor: {socket: %s}
listeners: [{address: 127.0.0.1, port: %d}]
pools: [{name: app, real_servers: [%q, %q]}, {name: other, real_servers: [%[3]q]}]
routes: [{path: /closed, answer: {status: 503}}, {path: /limited, pool: other, rate_limit: 1/m}, {pool: app}]
`, socket, at.Port(), good, bad))
	c, err := api.NewClient(socket)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the verdict names only the server", func() bool {
		for _, path := range []string{"/", "/closed", "/limited"} {
			ask("http://" + at.String() + path)
		}
		v, err := api.GetVerdict.Call(t.Context(), c)
		isCritical := err == nil && v.State == admin.Critical
		return isCritical && len(v.Problems) == 1 && v.Problems[0].Server == bad
	})
}
