package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// upstreamTLS has the TLS configurations for the real servers of a pool.
type upstreamTLS struct {
	byHost   map[string]*tls.Config       // by [distconf.Server.Host] if the pool has no server_name; "" for all other servers
	roots    *followed[serverAuthorities] // nil: the authorities of the host
	pair     *followed[tls.Certificate]
	sessions sessionCache
	// version identifies the files at the last reload. Connections that were made with others are not used again.
	version string
}

// serverAuthorities is the content of the CA file of a pool.
type serverAuthorities struct {
	pool *x509.CertPool
	list []*x509.Certificate
}

// newUpstreamTLS returns nil for a pool without TLS.
func newUpstreamTLS(p *distconf.Pool) (_ *upstreamTLS, err error) {
	t := p.TLS
	if t == nil {
		return nil, nil
	}
	u := &upstreamTLS{}
	u.sessions.reset()
	u.version = fmt.Sprint(stampsOf([]string{t.CA, t.Cert, t.Key}))
	if t.CA != "" {
		u.roots, err = followFiles(func() (serverAuthorities, error) {
			list, err := certfile.Authorities(t.CA, false)
			return serverAuthorities{certfile.Pool(list), list}, err
		}, t.CA)
		if err != nil {
			return nil, err
		}
	}
	if t.Cert != "" {
		if u.pair, err = followKeyPair(t.Cert, t.Key); err != nil {
			return nil, fmt.Errorf("%s and %s: %w", t.Cert, t.Key, err)
		}
	}
	u.byHost = map[string]*tls.Config{"": u.config(p, t.ServerName)}
	if t.ServerName == "" {
		for i := range p.Names {
			u.byHost[p.Names[i].Host] = u.config(p, p.Names[i].Host)
		}
	}
	return u, nil
}

// config returns the configuration for servers with a name, which may be empty if they are not verified.
func (u *upstreamTLS) config(p *distconf.Pool, name string) *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS12, CipherSuites: certfile.ClientCipherSuites(), ServerName: name, NextProtos: []string{"http/1.1"},
		DynamicRecordSizingDisabled: true, ClientSessionCache: &u.sessions,
		InsecureSkipVerify: true, // VerifyConnection replaces it, with the current content of the CA file
	}
	if p.H2C {
		c.NextProtos = []string{"h2"}
	} else { // HTTP/2 forbids it
		c.Renegotiation = tls.RenegotiateFreelyAsClient
	}
	if !p.TLS.Insecure {
		c.VerifyConnection = func(state tls.ConnectionState) error {
			var roots *x509.CertPool
			if u.roots != nil {
				roots = u.roots.value.Load().pool
			}
			return certfile.VerifyServer(state.PeerCertificates, roots, name)
		}
	}
	if u.pair != nil {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return u.pair.value.Load(), nil }
	}
	return c
}

func (u *upstreamTLS) reread(log *slog.Logger) {
	if u.roots != nil {
		u.roots.reread(log)
	}
	if u.pair != nil && u.pair.reread(log) {
		u.sessions.reset() // a resumed session would keep the previous certificate
	}
}

// sessionCache is a [tls.ClientSessionCache] that can be emptied.
type sessionCache struct {
	current atomic.Pointer[tls.ClientSessionCache]
}

func (c *sessionCache) reset() { c.current.Store(new(tls.NewLRUClientSessionCache(0))) }

func (c *sessionCache) Get(key string) (*tls.ClientSessionState, bool) {
	return (*c.current.Load()).Get(key)
}

func (c *sessionCache) Put(key string, s *tls.ClientSessionState) { (*c.current.Load()).Put(key, s) }
