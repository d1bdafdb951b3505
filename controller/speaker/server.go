package speaker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Sessions manages the BGP sessions; package sessions implements it.
type Sessions interface {
	// Apply makes a configuration the current one. Failed parts are retried with the next call, even if the configuration is unchanged.
	Apply(ctx context.Context, cfg *Config) error
	// Peers returns the state of the sessions, in the order of the configuration.
	Peers(ctx context.Context) ([]PeerStatus, error)
}

const (
	applyTimeout = 4 * time.Second // limits one call of Sessions.Apply
	retryDelay   = time.Second     // delay before a retry while no director sends a configuration
)

// Server applies the configuration of a director, and withdraws its routes after the director has disappeared.
type Server struct {
	sessions Sessions
	log      *slog.Logger
	version  string
	start    time.Time

	mu      sync.Mutex // guards the fields below; held while a configuration is applied
	current *Config    // the current one; nil: none yet
	err     error      // why parts of it could not be applied
	expiry  *time.Timer
}

// NewServer returns a server without a configuration.
func NewServer(s Sessions, version string, log *slog.Logger) *Server {
	return &Server{sessions: s, log: log, version: version, start: time.Now()}
}

// Handler serves [Path].
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+Path, func(w http.ResponseWriter, r *http.Request) { s.answer(r.Context(), w) })
	mux.HandleFunc("PUT "+Path, func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxConfig))
		cfg := new(Config)
		if err == nil {
			err = json.Unmarshal(b, cfg)
		}
		if err == nil {
			err = cfg.valid()
		}
		if err != nil {
			answer(w, http.StatusBadRequest, map[string]string{"error": err.Error()})
			return
		}
		s.accept(r.Context(), cfg)
		s.answer(r.Context(), w)
	})
	return mux
}

// valid returns an error if a required field is missing.
func (cfg *Config) valid() error {
	switch {
	case cfg.AS == 0:
		return errors.New("as is missing")
	case !cfg.RouterID.Is4():
		return errors.New("router_id is not an IPv4 address")
	case cfg.Lifetime <= 0:
		return errors.New("lifetime is missing")
	}
	for i, p := range cfg.Peers {
		if !p.Address.IsValid() || p.AS == 0 || p.Port == 0 {
			return fmt.Errorf("peers[%d]: address, as or port is missing", i)
		}
	}
	for i, r := range cfg.Routes {
		if !r.Prefix.IsValid() {
			return fmt.Errorf("routes[%d]: prefix is missing", i)
		}
	}
	return nil
}

// accept applies a configuration from a director, and starts the timer that detects its absence.
func (s *Server) accept(ctx context.Context, cfg *Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cfg.keepPasswords(s.current)
	s.apply(ctx, cfg)
	if s.expiry != nil {
		s.expiry.Stop()
	}
	life := time.Duration(cfg.Lifetime) * time.Second
	s.expiry = time.AfterFunc(min(Patience, life), func() { s.expire(cfg, life) })
}

// keepPasswords replaces passwords that the director cannot read with those in the current configuration, which may be nil. A router whose
// password is unknown gets no session, because that must not be opened without the password.
func (cfg *Config) keepPasswords(current *Config) {
	peers := cfg.Peers
	cfg.Peers = nil
	for _, p := range peers {
		if p.KeepPassword {
			p.KeepPassword = false
			i := -1
			if current != nil {
				i = slices.IndexFunc(current.Peers, func(x Peer) bool { return x.Address == p.Address })
			}
			if i < 0 {
				cfg.locked = append(cfg.locked, p)
				continue
			}
			p.Password = current.Peers[i].Password
		}
		cfg.Peers = append(cfg.Peers, p)
	}
}

// expire asks routers to prefer other hosts if no other configuration has replaced cfg in time. At the end of its lifetime, it withdraws
// all routes.
func (s *Server) expire(cfg *Config, life time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != cfg || len(cfg.Routes) == 0 {
		return
	}
	now := *cfg
	if rest := life - Patience; rest > 0 && !cfg.abandoned {
		s.log.Warn("no contact with a director: asking routers to prefer other hosts", "for", Patience, "routes", len(cfg.Routes))
		now.abandoned = true
		s.expiry = time.AfterFunc(rest, func() { s.expire(&now, life) })
	} else {
		s.log.Error("no contact with a director: withdrawing its VIPs", "for", life, "routes", len(cfg.Routes))
		now.Routes = nil
	}
	s.applyWithRetries(&now)
}

// applyWithRetries applies a configuration that no director will send again, until it succeeds or is replaced. The caller must hold s.mu.
func (s *Server) applyWithRetries(cfg *Config) {
	s.apply(context.Background(), cfg)
	if s.err == nil {
		return
	}
	time.AfterFunc(retryDelay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.current == cfg {
			s.applyWithRetries(cfg)
		}
	})
}

func (s *Server) apply(ctx context.Context, cfg *Config) {
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), applyTimeout, fmt.Errorf("not done after %s", applyTimeout))
	defer cancel()
	err := s.sessions.Apply(ctx, cfg)
	if fmt.Sprint(err) != fmt.Sprint(s.err) {
		if err != nil {
			s.log.Error("failed to apply the director's configuration", "error", err)
		} else {
			s.log.Info("recovered: the director's configuration is applied")
		}
	}
	switch changed := s.current == nil || !slices.Equal(s.current.Routes, cfg.Routes); {
	case err == nil && (changed || s.err != nil):
		s.log.Info("advertising VIPs to routers", "routes", routeNames(cfg.Routes))
	case changed:
		s.log.Warn("the routes have changed, but may not reach every router", "routes", routeNames(cfg.Routes), "error", err)
	}
	s.current, s.err = cfg, err
}

// routeNames lists routes for the log.
func routeNames(routes []Route) []string {
	out := make([]string, len(routes))
	for i, r := range routes {
		out[i] = r.Prefix.String()
		if r.Behind {
			out[i] += " (not preferred)"
		}
	}
	return out
}

// Withdrawn reports whether the speaker advertises no routes.
func (s *Server) Withdrawn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current == nil || len(s.current.Routes) == 0
}

// status returns the state of the speaker.
func (s *Server) status(ctx context.Context) (*Status, error) {
	peers, err := s.sessions.Peers(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	out := &Status{Version: s.version, Since: s.start, Routes: []Route{}, Peers: peers}
	if s.current != nil {
		out.Routes = append(out.Routes, s.current.Routes...)
		for _, p := range s.current.locked {
			out.Peers = append(out.Peers, PeerStatus{Address: p.Address, AS: p.AS, State: "idle", Why: "the director cannot read the password for this router"})
		}
		if err := errors.Join(s.err, s.current.unadvertised()); err != nil {
			out.Error = err.Error()
		}
	}
	return out, nil
}

// unadvertised returns an error for a VIP that no session can carry: IPv6 addresses need a session over IPv6, and IPv4 addresses one over
// IPv4, unless dual_stack is set.
func (cfg *Config) unadvertised() error {
	for _, r := range cfg.Routes {
		if !slices.ContainsFunc(cfg.Peers, func(p Peer) bool { return p.DualStack || family(p.Address) == family(r.Prefix.Addr()) }) {
			return fmt.Errorf("no router can receive the route to %s: no peer has an address of its family, or dual_stack", r.Prefix.Addr())
		}
	}
	return nil
}

func family(a netip.Addr) int { return a.Unmap().BitLen() }

func (s *Server) answer(ctx context.Context, w http.ResponseWriter) {
	st, err := s.status(ctx)
	if err != nil {
		answer(w, http.StatusInternalServerError, map[string]string{"error": err.Error()})
		return
	}
	answer(w, http.StatusOK, st)
}

func answer(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(v) // the client may be gone
}
