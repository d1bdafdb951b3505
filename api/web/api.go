package web

import (
	"context"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/access/origin"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// maxRequestsEach limits the concurrent API requests of a user at one address. Further ones wait for up to queueTimeout.
	maxRequestsEach = 32
	queueTimeout    = 5 * time.Second
	// apiTimeout is longer than the time limit of every route, so that a change does not lose its response.
	apiTimeout = 45 * time.Second
)

// apiGate authenticates the requests below /v1/ at an address with TLS.
type apiGate struct {
	site    *Site
	options *httpconf.Options
	keys    *keys
	origins http.CrossOriginProtection
	// active has a semaphore for each user name. Only names from the users file get one.
	active sync.Map
}

// withAPI passes requests below /v1/ to the API, and all others to page. Addresses without TLS, where keys is nil, never serve the API.
func (s *Site) withAPI(o *httpconf.Options, keys *keys, page http.Handler) http.Handler {
	gate := &apiGate{site: s, options: o, keys: keys}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.API == nil || !strings.HasPrefix(r.URL.Path, "/v1/"):
			page.ServeHTTP(w, r)
		case keys == nil:
			rejectRequest(w, http.StatusNotFound, "the API is only served on the socket and at the addresses of http: tls")
		default:
			gate.ServeHTTP(w, r)
		}
	})
}

// ServeHTTP implements [http.Handler].
func (g *apiGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	u, err := g.keys.authenticate(r)
	if !g.checkOrigin(w, r, err == nil) {
		return
	}
	if err != nil {
		w.Header().Set("WWW-Authenticate", `Bearer realm="Drover"`)
		rejectRequest(w, http.StatusUnauthorized, "%v", err)
		return
	}
	ctx, cancel := context.WithCancel(access.NewContext(r.Context(), u))
	defer cancel()
	slot, _ := g.active.LoadOrStore(u.Name, make(chan struct{}, maxRequestsEach))
	active, _ := slot.(chan struct{})
	select {
	case active <- struct{}{}:
		defer func() { <-active }()
	case <-time.After(queueTimeout):
		rejectRequest(w, http.StatusTooManyRequests, "%s exceeds the limit of %d concurrent requests", u.Name, maxRequestsEach)
		return
	case <-ctx.Done():
		rejectRequest(w, http.StatusServiceUnavailable, "the daemon is stopping")
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(apiTimeout))
	if r.Method == http.MethodGet {
		go g.cancelIfRemoved(ctx, cancel, r.Clone(ctx), u)
	} else {
		defer g.site.feed.hurry()
	}
	g.site.API.ServeHTTP(w, r.WithContext(ctx))
}

// checkOrigin rejects requests that another site may have sent through a user's browser, which adds the client certificate or the
// password of the page by itself. It reports whether r may continue.
func (g *apiGate) checkOrigin(w http.ResponseWriter, r *http.Request, authenticated bool) bool {
	name := origin.Host(r.Host)
	_, bearer := access.BearerToken(r)
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	mayBeForm := r.Method != http.MethodGet && r.Method != http.MethodHead && !bearer && mediaType != "application/json"
	switch {
	case !g.site.known(name, g.options) && !g.keys.Current().Certifies(name):
		rejectRequest(w, http.StatusMisdirectedRequest,
			"%q is not a known name of this host: to allow it, set http: hosts: [%[1]s] in this daemon's file", name)
	case g.origins.Check(r) != nil:
		rejectRequest(w, http.StatusForbidden, "requests from pages of other sites are rejected")
	case mayBeForm && authenticated:
		// A form can send neither this type nor a bearer token.
		rejectRequest(w, http.StatusUnsupportedMediaType, "the request must have the header Content-Type: application/json")
	default:
		return true
	}
	return false
}

// cancelIfRemoved ends a long request, such as the wait for events, when its user loses the role.
func (g *apiGate) cancelIfRemoved(ctx context.Context, cancel context.CancelFunc, r *http.Request, u *access.User) {
	defer cancel()
	for g.keys.still(r, u) {
		select {
		case <-wakeup.After(access.ReloadInterval):
		case <-ctx.Done():
			return
		}
	}
}

// rejectRequest responds to a request that has not reached the API, in the API's format.
func rejectRequest(w http.ResponseWriter, status int, format string, args ...any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": fmt.Sprintf(format, args...), "outcome": "not made"})
}
