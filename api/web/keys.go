package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// person is the user of a request.
type person struct {
	name     string // "": not authenticated
	operator bool
	login    loginMethod
	// still reports whether the credentials of the request still grant these permissions. It is called during long responses; nil without
	// users.
	still func() bool
}

// loginMethod is how a user has logged in, which determines how a page logs out. It is empty for a client certificate.
type loginMethod string

const (
	byLink  loginMethod = "link"
	byToken loginMethod = "token"
)

const (
	// basicChallenge makes a browser ask for a name and a token.
	basicChallenge = `Basic realm="Drover: a name and its token", charset="UTF-8"`
	// loggedOut is the name that replaces the credentials in a browser; see [withLogout].
	loggedOut = "logged-out"
)

type personKey struct{}

func personOf(r *http.Request) person {
	p, _ := r.Context().Value(personKey{}).(person)
	return p
}

// keys authenticates the clients of the addresses with TLS.
type keys struct{ *access.Credentials }

func filesOf(t *httpconf.TLS) access.Files {
	return access.Files{Cert: t.Cert, Key: t.Key, Users: t.Users, ClientCA: t.ClientCA}
}

// watch reports the state of the files to m until ctx ends, even if there are no requests.
func (k *keys) watch(ctx context.Context, m *access.Monitor) {
	for {
		m.SetReport(k.Current().Report(time.Now()))
		select {
		case <-wakeup.After(access.ReloadInterval):
		case <-ctx.Done():
			return
		}
	}
}

// config returns the TLS configuration for a new connection.
func (k *keys) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	if c := k.Current().TLS; c != nil {
		return c, nil
	}
	return nil, errors.New("there is no valid certificate")
}

// auditHandshake records a closed connection if its client certificate was rejected.
func auditHandshake(m *access.Monitor, c net.Conn) {
	secure, ok := c.(*tls.Conn)
	if !ok {
		return
	}
	// Handshake returns the result of the first attempt.
	if e, ok := errors.AsType[*tls.CertificateVerificationError](secure.Handshake()); ok && len(e.UnverifiedCertificates) > 0 {
		m.AuditHandshake(c.RemoteAddr(), e.UnverifiedCertificates[0].Subject.CommonName, e.Err)
	}
}

// CheckFiles loads the files of o like a running site. warnings reports files that do not exist and whatever expires soon, err all other
// problems.
func CheckFiles(o *httpconf.Options) (warnings, err error) {
	if o.TLS == nil {
		return nil, nil
	}
	list, warnings, err := access.Check(filesOf(o.TLS))
	for _, text := range list {
		warnings = errors.Join(warnings, errors.New(text))
	}
	return warnings, err
}

// identify admits the users of the page, and rejects all other requests except for the icon. A browser reloads that at any time, and would
// answer a challenge with the token in the page's URL, which would undo a logout.
func (k *keys) identify(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/icon.svg" {
			next.ServeHTTP(w, r)
			return
		}
		u, err := k.authenticate(r)
		if err != nil {
			if r.Header.Get("Sec-Fetch-Dest") != "empty" { // an open page explains the rejection, and the browser must not keep prompting
				w.Header().Set("WWW-Authenticate", basicChallenge)
			}
			http.Error(w, "a client certificate or a token is required", http.StatusUnauthorized)
			return
		}
		p := person{name: u.Name, operator: u.Role == access.Operator || u.Role == access.Admin, still: func() bool { return k.still(r, u) }}
		if name, _, _ := r.BasicAuth(); name == u.Name {
			p.login = byToken
		}
		if !p.operator && u.Role != access.Viewer {
			text := fmt.Sprintf("%s has the role %s, which has no access to the page and the metrics", u.Name, u.Grant())
			http.Error(w, text, http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), personKey{}, p)))
	})
}

// withLogout serves /logout. A script cannot delete the token that a browser has cached, but the browser replaces it with the next
// credentials that are accepted for the same realm. So this path accepts only a name without any permissions.
func withLogout(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/logout" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		if name, _, _ := r.BasicAuth(); name == loggedOut {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("WWW-Authenticate", basicChallenge)
		w.WriteHeader(http.StatusUnauthorized)
	})
}

// still reports whether the credentials of r still belong to u, with the same role.
func (k *keys) still(r *http.Request, u *access.User) bool {
	now, err := k.Current().Authenticate(r)
	return err == nil && now.Name == u.Name && now.Grant() == u.Grant()
}

// authenticate returns the user of a request, and adds it to the audit trail.
func (k *keys) authenticate(r *http.Request) (*access.User, error) {
	u, err := k.Current().Authenticate(r)
	access.AuditUser(r.Context(), u, err)
	return u, err
}
