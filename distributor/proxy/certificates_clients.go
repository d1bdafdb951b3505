package proxy

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/distributor/internal/clientcert"
	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// clientAuthorities are the CA certificates for client certificates.
type clientAuthorities struct {
	pool        *x509.CertPool
	id          []byte          // identifies them in session tickets
	roots       map[string]bool // by their DER encoding
	revocations clientcert.Revocations
	list        []*x509.Certificate
}

// validUntil returns when the last of the verified chains of a client expires. It is zero if the authorities accept none of them.
func (a *clientAuthorities) validUntil(chains [][]*x509.Certificate) (until time.Time) {
	for _, chain := range chains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if a.roots[string(chain[len(chain)-1].Raw)] && first.NotAfter.After(until) && !slices.ContainsFunc(chain, a.revocations.Revoked) {
			until = first.NotAfter
		}
	}
	return until
}

var errRevoked = errors.New("the client certificate is revoked")

// verify rejects a revoked certificate. crypto/tls also calls it for resumed sessions.
func (a *clientAuthorities) verify(state tls.ConnectionState) error {
	if len(state.VerifiedChains) > 0 && a.validUntil(state.VerifiedChains).IsZero() {
		return errRevoked
	}
	return nil
}

// authorities returns the current content of the files of auth.
func (t *siteTLS) authorities(auth *distconf.ClientAuth) *clientAuthorities {
	return *t.clientCAs[[2]string{auth.CA, auth.CRL}].value.Load()
}

func readClientAuthorities(auth distconf.ClientAuth) (*clientAuthorities, error) {
	list, err := certfile.Authorities(auth.CA, true)
	var revoked clientcert.Revocations
	if auth.CRL != "" {
		var err error
		revoked, err = clientcert.ReadRevocations(auth.CRL, list)
		if err != nil {
			return nil, err
		}
	}
	h, roots := sha256.New(), map[string]bool{}
	for _, c := range list {
		h.Write(c.Raw)
		roots[string(c.Raw)] = true
	}
	return &clientAuthorities{certfile.Pool(list), h.Sum([]byte("client_auth ")), roots, revoked, list}, err
}

// requestCertificates makes base, the configuration of a listener, request client certificates for the server names that need them.
func (t *siteTLS) requestCertificates(l *distconf.Listener, base *tls.Config) {
	variants := map[*distconf.ClientAuth]func() *tls.Config{}
	if l.ClientAuth != nil {
		variants[l.ClientAuth] = t.verifying(base, l.ClientAuth)
	}
	for i := range l.HostAuth {
		variants[&l.HostAuth[i].ClientAuth] = t.verifying(base, &l.HostAuth[i].ClientAuth)
	}
	if len(variants) == 0 {
		return
	}
	base.GetConfigForClient = weakly(t, func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if auth := l.ClientAuthFor([]byte(hello.ServerName)); auth != nil {
			return variants[auth](), nil
		}
		return nil, nil
	})
}

// verifying returns a function that returns a copy of base that verifies clients with the current content of the CA file.
func (t *siteTLS) verifying(base *tls.Config, auth *distconf.ClientAuth) func() *tls.Config {
	type version struct {
		of  *clientAuthorities
		tls *tls.Config
	}
	var current atomic.Pointer[version]
	mode := tls.RequireAndVerifyClientCert
	if auth.Optional {
		mode = tls.VerifyClientCertIfGiven
	}
	latest := weakly(t, func(struct{}) (*clientAuthorities, error) { return t.authorities(auth), nil })
	return func() *tls.Config {
		now := t.authorities(auth)
		v := current.Load()
		if v == nil || v.of != now {
			v = &version{now, base.Clone()}
			v.tls.GetConfigForClient = nil
			v.tls.ClientAuth, v.tls.ClientCAs = mode, now.pool
			v.tls.VerifyConnection = func(state tls.ConnectionState) error {
				a, _ := latest(struct{}{})
				return a.verify(state)
			}
			restrictTickets(v.tls, now.id)
			current.Store(v)
		}
		return v.tls
	}
}

// restrictTickets allows sessions to be resumed only with the same CA certificates, because listeners and distributors share the ticket
// keys.
func restrictTickets(c *tls.Config, id []byte) {
	wrap, unwrap := c.WrapSession, c.UnwrapSession
	c.WrapSession = func(state tls.ConnectionState, s *tls.SessionState) ([]byte, error) {
		s.Extra = append(s.Extra, id)
		return wrap(state, s)
	}
	c.UnwrapSession = func(ticket []byte, state tls.ConnectionState) (*tls.SessionState, error) {
		s, err := unwrap(ticket, state)
		if err != nil || s == nil || !slices.ContainsFunc(s.Extra, func(b []byte) bool { return bytes.Equal(b, id) }) {
			return nil, err
		}
		return s, nil
	}
}
