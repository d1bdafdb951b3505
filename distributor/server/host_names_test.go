package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// Real servers can have host names, both at the start and after a reload.
func TestServersByName(t *testing.T) {
	var ports []string
	for _, name := range []string{"first", "second"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
		t.Cleanup(s.Close)
		port := nettest.Port(s.Listener)
		ports = append(ports, port)
	}
	port := fmt.Sprint(nettest.Free(t).Port())
	file := func(server string) string {
		return "{distributor: {threads: 1, socket: ''}, http: {listen: ''}, timeouts: {drain: 1s}, listeners: [{address: 127.0.0.1, port: " + port + "}], " +
			"pools: [{name: app, checks: [http], real_servers: ['" + server + "']}], routes: [{pool: app}]}"
	}
	rewrite := start(t, file("localhost:"+ports[0]))
	eventually(t, "the first server", func() bool { return ask("http://127.0.0.1:"+port) == "first" })
	rewrite(file("LOCALHOST:" + ports[1]))
	eventually(t, "the second server", func() bool { return ask("http://127.0.0.1:"+port) == "second" })
}
