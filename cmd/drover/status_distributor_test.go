package main

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/nettest"
)

func TestStatusOfDistributorOnAnotherSocket(t *testing.T) {
	socket, mux := filepath.Join(t.TempDir(), "s"), http.NewServeMux()
	for path, body := range map[string]string{
		"/v1/cluster":  `{"mode": "standalone"}`,
		"/v1/services": `{}`,
		"/v1/status": `{"version": "1.2.3", "engine": "epoll", "replaced": [77],
			"pools": [{"name": "app", "servers": [{"name": "a1", "state": "up"}]}]}`,
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
	}
	nettest.ServeHTTP(t, socket, mux)
	for flag, want := range map[string]string{"--check": "1 pool, 1 of 1 real server in", "--output=text": "process 77 was replaced"} {
		if status, out, errs := drover(t.Context(), "", "status", flag, "--director", socket); status != 0 || !strings.Contains(out, want) {
			t.Errorf("%s: got %d, %s%s", flag, status, out, errs)
		}
	}
}
