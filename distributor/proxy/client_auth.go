package proxy

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/drover-lb/drover/distributor/config"
)

// authorities are the CA certificates for client certificates.
type authorities struct {
	pool *x509.CertPool
	id   []byte // identifies them in session tickets
}

func parseAuthorities(content []byte) (*authorities, error) {
	a := &authorities{pool: x509.NewCertPool()}
	h := sha256.New()
	for rest := content; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("found %s: must contain only certificates", block.Type)
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		a.pool.AddCert(cert)
		h.Write(block.Bytes)
		a.id = h.Sum([]byte("client_auth "))
	}
	if a.id == nil {
		return nil, errors.New("contains no certificate")
	}
	return a, nil
}

// requireCertificates configures the listeners with client_auth to request client certificates. Changed CA files apply to new connections.
func (f *files) requireCertificates(file *config.File, listeners []*tls.Config) {
	for i, own := range listeners {
		auth := file.Listeners[i].ClientAuth
		if own == nil || auth == nil {
			continue
		}
		type version struct {
			of  *authorities
			tls *tls.Config
		}
		var current atomic.Pointer[version]
		source, mode := f.clientCAs[auth.CA], tls.RequireAndVerifyClientCert
		if auth.Optional {
			mode = tls.VerifyClientCertIfGiven
		}
		own.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
			now := *source.value.Load()
			v := current.Load()
			if v == nil || v.of != now {
				v = &version{now, own.Clone()}
				v.tls.GetConfigForClient = nil
				v.tls.ClientAuth, v.tls.ClientCAs = mode, now.pool
				bindTickets(v.tls, now.id)
				current.Store(v)
			}
			return v.tls, nil
		}
	}
}

// bindTickets allows sessions to be resumed only with the same CA certificates, because listeners and distributors share the ticket keys.
func bindTickets(c *tls.Config, id []byte) {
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
