package web

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// clients handles GET /clients. Unlike the parts of the feed, its response depends on the user, and is expensive.
func (s *Site) clients(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(changeTimeout + 5*time.Second))
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	out, err := s.Clients(ctx, personOf(r).operator, r.FormValue("address"))
	if err != nil {
		http.Error(w, err.Error(), statusOf(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out) // the browser may have disconnected
}
