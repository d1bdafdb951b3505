package web

import (
	"net/http"

	"github.com/drover-lb/drover/internal/conf/httpconf"
)

// Public is the reduced content for requests that have [httpconf.PublicField]. It has no charts, and allows no changes.
type Public struct {
	Parts   []Part // each with Get
	Metrics http.Handler
}

// withPublic serves the requests that ask for the public content, and passes the others to full.
func (s *Site) withPublic(files, full http.Handler) http.Handler {
	if s.Public == nil {
		return full
	}
	public := http.NewServeMux()
	public.Handle("GET /", files)
	public.Handle("GET /metrics", s.Public.Metrics)
	public.HandleFunc("GET /live", func(w http.ResponseWriter, r *http.Request) {
		s.publicFeed.live(w, r, personOf(r), hello{Kind: s.Kind, Version: s.Version, ReadOnly: "This page is read-only."})
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.Header.Values(httpconf.PublicField)) > 0 {
			public.ServeHTTP(w, r)
		} else {
			full.ServeHTTP(w, r)
		}
	})
}
