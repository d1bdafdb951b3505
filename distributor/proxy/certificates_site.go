package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"weak"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// siteTLS has the TLS configurations of a site. They stay the same when their files change.
type siteTLS struct {
	listeners []*tls.Config                               // by index of the listener; nil for listeners without TLS
	served    []*servedCertificates                       // the same
	pools     []*upstreamTLS                              // by index of the pool; nil for pools without TLS
	clientCAs map[[2]string]*followed[*clientAuthorities] // by the paths of the CA file and the CRL file
	callbacks []any                                       // see weakly
	chains    map[*tls.Certificate][]*x509.Certificate    // parsed by the last call of expiries
}

// newSiteTLS reads the certificates and keys that f names. It uses the readable part of damaged files: see [DamagedFiles].
func newSiteTLS(f *distconf.File, keys *ticketKeys, issued *issued, previous []*tls.Certificate) (*siteTLS, error) {
	t := &siteTLS{
		listeners: make([]*tls.Config, len(f.Listeners)), served: make([]*servedCertificates, len(f.Listeners)),
		pools: make([]*upstreamTLS, len(f.Pools)), clientCAs: map[[2]string]*followed[*clientAuthorities]{},
	}
	var err error
	for i := range f.Pools {
		if t.pools[i], err = newUpstreamTLS(&f.Pools[i]); err != nil {
			return nil, fmt.Errorf("pool %s: %w", f.Pools[i].Name, err)
		}
	}
	for _, auth := range f.ClientAuths() {
		key, paths := [2]string{auth.CA, auth.CRL}, []string{auth.CA}
		if auth.CRL != "" {
			paths = []string{auth.CRL, auth.CA}
		}
		if t.clientCAs[key] != nil {
			continue
		}
		t.clientCAs[key], err = followFiles(func() (*clientAuthorities, error) { return readClientAuthorities(auth) }, paths...)
		if err != nil {
			return nil, fmt.Errorf("client_auth: %w", err)
		}
		if auth.CRL != "" {
			t.clientCAs[key].salvage = func(previous, _ *clientAuthorities) (*clientAuthorities, string) {
				next := *previous
				next.revocations = previous.revocations.WithReadableLists()
				return &next, "a change of client_auth's files is rejected, but the readable revocation lists apply in addition to the old ones"
			}
		}
	}
	for i := range f.Listeners {
		l := &f.Listeners[i]
		if !l.TerminatesTLS() {
			continue
		}
		t.served[i], err = readCertificates(l, issued, previous)
		if err != nil {
			return nil, err
		}
		c := &tls.Config{
			MinVersion: tls.VersionTLS12, NextProtos: applicationProtocols(f, i), GetCertificate: weakly(t, t.served[i].of),
			// Without this, the first 128 KiB of a connection are sent in records of about 1 KiB.
			DynamicRecordSizingDisabled: true,
		}
		if l.MinTLSVersion != 0 {
			c.MinVersion = l.MinTLSVersion
		}
		keys.use(c)
		t.requestCertificates(l, c)
		if l.ACME != nil {
			issued.validate(c)
		}
		t.listeners[i] = c
	}
	return t, keys.from(f) // last, because it changes the keys in use
}

// applicationProtocols returns the protocols that a listener negotiates. A tcp listener takes them from its routes.
func applicationProtocols(f *distconf.File, listener int) (names []string) {
	if f.Listeners[listener].Protocol == distconf.HTTPS {
		return []string{"h2", "http/1.1"}
	}
	for i := range f.Routes {
		if r := &f.Routes[i]; f.Fits(r, listener) {
			names = append(names, r.ALPN...)
		}
	}
	return names
}

// weakly returns a callback for handshakes that does not keep the data of f in memory longer than t. crypto/tls keeps the configuration of
// a connection until its end.
func weakly[A, R any](t *siteTLS, f func(A) (R, error)) func(A) (R, error) {
	t.callbacks = append(t.callbacks, &f)
	ref := weak.Make(&f)
	return func(a A) (R, error) { return (*ref.Value())(a) }
}

// upstream returns the configuration for connections to a real server of a pool; nil if they are not encrypted.
func (t *siteTLS) upstream(pool int, server *distconf.Server) *tls.Config {
	u := t.pools[pool]
	if u == nil {
		return nil
	}
	if c := u.byHost[server.Host]; c != nil {
		return c
	}
	return u.byHost[""]
}

// reread reads all changed files again, and reports whether one of them verifies clients.
func (t *siteTLS) reread(log *slog.Logger) (clients bool) {
	for _, x := range t.clientCAs {
		clients = x.reread(log) || clients
	}
	for _, s := range t.served {
		if s != nil {
			s.reread(log)
		}
	}
	for _, u := range t.pools {
		if u != nil {
			u.reread(log)
		}
	}
	return clients
}

// DamagedFiles returns the certificate files of f that can be read only in part. A starting distributor uses that part.
func DamagedFiles(f *distconf.File) (out []*certfile.DamageError) {
	seen := map[string]bool{}
	add := func(_ any, err error) {
		if d, ok := errors.AsType[*certfile.DamageError](err); ok && !seen[d.Path] {
			out, seen[d.Path] = append(out, d), true
		}
	}
	for i := range f.Listeners {
		for _, c := range f.Listeners[i].Certificates {
			add(certfile.KeyPair(c.Cert, c.Key))
		}
	}
	for _, path := range f.ClientCAs() {
		add(certfile.Authorities(path, true))
	}
	for i := range f.Pools {
		t := f.Pools[i].TLS
		if t != nil && t.CA != "" {
			add(certfile.Authorities(t.CA, false))
		}
		if t != nil && t.Cert != "" {
			add(certfile.KeyPair(t.Cert, t.Key))
		}
	}
	return out
}
