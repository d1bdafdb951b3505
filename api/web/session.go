package web

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/httpconf"
)

const (
	// linkValid is the time in which a login link can be used, once.
	linkValid = 5 * time.Minute
	// sessionValid is the lifetime of a session. Sessions also end with the daemon.
	sessionValid = 8 * time.Hour
	maxSessions  = 100

	// sessionHeader has the token of a session. A cookie would be sent to every port of this host, where other users may run servers.
	sessionHeader = "Drover-Session"
)

// sessions are opened by login links, for pages without TLS on this host.
type sessions struct {
	mu   sync.Mutex // guards all fields
	all  map[[sha256.Size]byte]session
	when func() time.Time
}

// session is a session, or a login link.
type session struct {
	person
	link bool
	ends time.Time
}

// add returns the secret of a new session or link.
func (s *sessions) add(x session) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	var first [sha256.Size]byte
	for k, y := range s.all {
		if now.After(y.ends) {
			delete(s.all, k)
		} else if e, ok := s.all[first]; !ok || y.ends.Before(e.ends) {
			first = k
		}
	}
	if len(s.all) >= maxSessions {
		delete(s.all, first)
	}
	if s.all == nil {
		s.all = make(map[[sha256.Size]byte]session)
	}
	secret := rand.Text()
	s.all[sha256.Sum256([]byte(secret))] = x
	return secret
}

func (s *sessions) now() time.Time {
	if s.when != nil {
		return s.when()
	}
	return time.Now()
}

// open exchanges the secret of a link for the token of a session.
func (s *sessions) open(link string) (token string, p person, err error) {
	key := sha256.Sum256([]byte(link))
	s.mu.Lock()
	x := s.all[key]
	ok := x.link && s.now().Before(x.ends)
	if ok {
		delete(s.all, key)
	}
	s.mu.Unlock()
	if !ok {
		return "", person{}, errors.New("this link was already used, is older than 5 minutes, or is incomplete: get a new one with drover page")
	}
	return s.add(session{person: x.person, ends: s.now().Add(sessionValid)}), x.person, nil
}

// person returns the user of a session; the name is empty if the session does not exist.
func (s *sessions) person(token string) person {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.all[sha256.Sum256([]byte(token))]; !x.link && s.now().Before(x.ends) {
		return x.person
	}
	return person{}
}

// end ends a session, if it exists.
func (s *sessions) end(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, sha256.Sum256([]byte(token)))
}

// LoginLink returns the address of the page with a secret that opens an operator's session, once, in a browser on this host or through an
// SSH tunnel. name appears in the history.
func (s *Site) LoginLink(name string) (string, error) {
	o := s.inForce.Load()
	if o == nil || s.Change == nil {
		return "", errors.New("this daemon has no page for making changes")
	}
	for _, a := range s.plain(o) {
		if a.Addr().IsLoopback() || a.Addr().IsUnspecified() {
			at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port())
			if a.Addr().Is6() && a.Addr().IsLoopback() {
				at = a
			}
			secret := s.sessions.add(session{person: person{name: name, operator: true}, link: true, ends: s.sessions.now().Add(linkValid)})
			return "http://" + at.String() + "/#login=" + secret, nil
		}
	}
	return "", errors.New("login links require a page address on 127.0.0.1: set http: listen in this daemon's file")
}

// login handles POST /session. The request body is the secret of a link.
func (s *Site) login(w http.ResponseWriter, r *http.Request) {
	var in struct{ Link string }
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&in); err != nil || !local(r) {
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(map[string]string{"error": "login links only work in a browser on this host, or through an SSH tunnel to it"})
		return
	}
	token, p, err := s.sessions.open(in.Link)
	if err != nil {
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(map[string]string{"error": err.Error()})
		return
	}
	access.AuditName(r.Context(), p.name)
	_ = json.NewEncoder(w).Encode(map[string]any{"token": token, "who": p.name})
}

// plain returns the addresses without TLS.
func (s *Site) plain(o *httpconf.Options) []netip.AddrPort {
	if !o.Written && s.Default.IsValid() {
		return []netip.AddrPort{s.Default}
	}
	return o.Listen
}

// withSession identifies the user of a session, at an address without TLS.
func (s *Site) withSession(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token := r.Header.Get(sessionHeader); local(r) {
			if p := s.sessions.person(token); p.name != "" {
				access.AuditName(r.Context(), p.name)
				p.login, p.still = byLink, func() bool { return s.sessions.person(token).name != "" }
				r = r.WithContext(context.WithValue(r.Context(), personKey{}, p))
			}
		}
		next.ServeHTTP(w, r)
	})
}

// logout handles DELETE /session.
func (s *Site) logout(w http.ResponseWriter, r *http.Request) {
	s.sessions.end(r.Header.Get(sessionHeader))
	w.WriteHeader(http.StatusNoContent)
}

// local reports whether a request comes from this host, so that no other host can read it.
func local(r *http.Request) bool {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero value is not a loopback address
	return from.Addr().Unmap().IsLoopback()
}
