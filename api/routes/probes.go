package routes

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// probeTimeout limits the functions that respond to /healthz and /readyz.
const probeTimeout = 5 * time.Second

// HandleProbes adds the endpoints for supervisors and load balancers to mux. GET /healthz calls alive, which returns why the process does
// not work, and GET /readyz calls ready, which returns why it cannot serve. The response is 200 with "ok", or 503 with the error. A nil
// function always succeeds.
func HandleProbes(mux *http.ServeMux, alive, ready func(context.Context) error) {
	for path, probe := range map[string]func(context.Context) error{"/healthz": alive, "/readyz": ready} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), probeTimeout)
			defer cancel()
			if probe != nil {
				if err := probe(ctx); err != nil {
					http.Error(w, err.Error(), http.StatusServiceUnavailable)
					return
				}
			}
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			_, _ = fmt.Fprintln(w, "ok")
		})
	}
}
