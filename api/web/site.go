package web

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/web/trends"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/access/origin"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/textfile"
)

//go:embed static
var static embed.FS

// maxChange is the maximum size of a change request, in bytes.
const maxChange = 64 << 10

// changeTimeout is the timeout of a change.
const changeTimeout = 25 * time.Second

// Options connect a site to its daemon.
type Options struct {
	Kind    string         // director or distributor
	Version string         // of the daemon
	Default netip.AddrPort // default address; not valid if there is none
	Source  http.Handler   // handles requests for /metrics, /healthz and /readyz, and for Parts with a Path
	Parts   []Part
	// Change makes a change, or returns its effect if the request is a dry run. It is nil if changes are not supported. If the error has a
	// method HTTPStatus, the response has that status. An [admin.Error] also passes on its outcome.
	Change func(ctx context.Context, who string, request json.RawMessage) (any, error)
	// Clients returns the clients of the daemon, or the one at an address, for a user who may change things or not; nil for none.
	Clients func(ctx context.Context, operator bool, address string) (any, error)
	// ReadOnly is the text that tells users where to make changes if Change is nil.
	ReadOnly string
	// API handles the requests below /v1/ at addresses with TLS, after their user has been authenticated. It must check the user's role.
	// It is nil if the daemon has no API.
	API    http.Handler
	Charts *Charts // nil for none
	Public *Public // nil for none
	Log    *slog.Logger
	// Monitor receives the audit trail and the state of the TLS files. If it is nil, they are only logged.
	Monitor *access.Monitor
}

// Site is the web page and the metrics endpoint of a daemon.
type Site struct {
	Options
	feed     *feed
	trends   *trends.Recorder           // nil without Charts
	rows     chan map[string]trends.Row // of capacity one; see [Site.Record]
	host     string                     // host name
	other    chan httpconf.Options      // of capacity one
	inForce  atomic.Pointer[httpconf.Options]
	sessions sessions

	publicFeed *feed // nil without Public
}

// New returns a site; call Run to serve it.
func New(o Options) *Site {
	if o.Log == nil {
		o.Log = discard
	}
	if o.Monitor == nil {
		o.Monitor = access.NewMonitor("web", o.Log)
	}
	host, _ := os.Hostname()
	s := &Site{Options: o, feed: newFeed(o.Source, o.Parts), host: strings.ToLower(host), other: make(chan httpconf.Options, 1)}
	if o.Public != nil {
		s.publicFeed = newFeed(nil, o.Public.Parts)
	}
	if o.Charts != nil {
		s.rows = make(chan map[string]trends.Row, 1)
		s.trends = trends.New(o.Charts.Columns, time.Now())
	}
	return s
}

// hello is the first message to a page.
type hello struct {
	Kind    string `json:"kind"`
	Version string `json:"version"`
	Host    string `json:"host,omitempty"`
	Who     string `json:"who,omitempty"`
	// Login is set if the user can log out.
	Login loginMethod `json:"login,omitempty"`
	// Operator is set if the user may make changes.
	Operator bool `json:"operator"`
	// ReadOnly is [Options].ReadOnly.
	ReadOnly string `json:"read_only,omitempty"`
	// Charts is set if GET /charts is available.
	Charts bool `json:"charts,omitempty"`
	// Change has the addresses where changes are possible, for pages where they are not.
	Change []string `json:"change_at,omitempty"`
}

// handler returns the handler of an address; keys is nil without TLS.
func (s *Site) handler(o *httpconf.Options, keys *keys) http.Handler {
	files, err := fs.Sub(static, "static")
	if err != nil {
		panic("web: " + err.Error())
	}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) { s.Source.ServeHTTP(w, r) })
	mux.HandleFunc("GET /live", func(w http.ResponseWriter, r *http.Request) {
		p := personOf(r)
		h := hello{Kind: s.Kind, Version: s.Version, Host: s.host, Who: p.name, Login: p.login, Charts: s.trends != nil,
			Operator: p.operator && s.Change != nil, ReadOnly: s.ReadOnly}
		if o.TLS != nil && keys == nil && s.Change != nil {
			for _, a := range o.TLS.Listen {
				h.Change = append(h.Change, "https://"+a.String())
			}
		}
		s.feed.live(w, r, p, h)
	})
	if s.trends != nil {
		mux.HandleFunc("GET /charts", s.charts)
	}
	if s.Clients != nil {
		mux.HandleFunc("GET /clients", s.clients)
	}
	mux.HandleFunc("POST /change", s.change)
	if keys == nil && s.Change != nil {
		mux.HandleFunc("DELETE /session", s.logout)
		mux.HandleFunc("POST /session", s.login)
	}

	h := s.withPublic(http.FileServerFS(files), mux)
	if keys != nil {
		h = keys.identify(h)
	} else {
		h = s.withSession(h)
	}
	h = s.Monitor.Audit(s.withAPI(o, keys, s.guard(o, http.NewCrossOriginProtection().Handler(h))))
	if keys != nil {
		h = withLogout(h)
	}
	return s.withProbes(h)
}

// withProbes passes /healthz and /readyz to the daemon. Supervisors and load balancers request them under any host name and without
// credentials, so the response has only the status, and not the reason.
func (s *Site) withProbes(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" && r.URL.Path != "/readyz" {
			next.ServeHTTP(w, r)
			return
		}
		status, _, err := get(r.Context(), s.Source, r.URL.Path)
		if err != nil {
			status = http.StatusServiceUnavailable
		}
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(status)
		_, _ = fmt.Fprintln(w, strings.ToLower(http.StatusText(status)))
	})
}

// guard rejects requests that another site has directed here by its own host name (DNS rebinding), and sets the security headers of the
// page.
func (s *Site) guard(o *httpconf.Options, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		// Prometheus may use any name.
		if name := origin.Host(r.Host); r.URL.Path != "/metrics" && !s.known(name, o) {
			http.Error(w, fmt.Sprintf("%q is not a known name of this host: to allow it, set http: hosts: [%s] in this daemon's file", name, name), http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// known reports whether name can only refer to this host. Another site can make its own name resolve to this address, but not these names.
func (s *Site) known(name string, o *httpconf.Options) bool {
	return origin.Own(name, s.host) || name != "" && slices.Contains(o.Hosts, name)
}

// change handles POST /change.
func (s *Site) change(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, format string, args ...any) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(map[string]string{"error": fmt.Sprintf(format, args...)})
	}
	p := personOf(r)
	switch {
	case s.Change == nil:
		refuse(http.StatusNotFound, "changes are not supported here")
		return
	case p.name == "":
		refuse(http.StatusForbidden, "log in first: run drover page on this %s to get a link, or use an address of http: tls", s.Kind)
		return
	case !p.operator:
		refuse(http.StatusForbidden, "%s has read-only access", p.name)
		return
	case r.Header.Get("Content-Type") != "application/json": // a form on another site cannot send this type
		refuse(http.StatusUnsupportedMediaType, "changes must be of type application/json")
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxChange))
	if err == nil {
		body, err = textfile.Decode(body)
	}
	if err != nil {
		refuse(http.StatusBadRequest, "%v", err)
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(changeTimeout + 5*time.Second))
	ctx, cancel := context.WithTimeoutCause(r.Context(), changeTimeout, fmt.Errorf("timed out after %s", changeTimeout))
	defer cancel()
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	out, err := s.Change(ctx, p.name+"@"+from, body)
	if err != nil {
		failure := map[string]string{"error": err.Error()}
		if e, ok := errors.AsType[*admin.Error](err); ok && e.Outcome != "" {
			failure["outcome"] = string(e.Outcome)
		} else if ctx.Err() != nil {
			failure["outcome"] = string(admin.Unknown)
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(statusOf(err))
		_ = json.NewEncoder(w).Encode(failure)
		return
	}
	s.feed.hurry()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out)
}

// statusOf returns the HTTP status for an error.
func statusOf(err error) int {
	var x interface{ HTTPStatus() int }
	if errors.As(err, &x) && x.HTTPStatus()/100 >= 4 && x.HTTPStatus()/100 <= 5 {
		return x.HTTPStatus()
	}
	return http.StatusInternalServerError
}
