package proxy

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// issued has the certificates from ACME servers. They change at runtime, and survive a reload.
type issued struct {
	certificates atomic.Pointer[map[string]*tls.Certificate] // by [distconf.ACME.ID]
	challenges   atomic.Pointer[map[string]*tls.Certificate] // for tls-alpn-01, by name
	demand       demand                                      // for all certificates, also from files
	placeholder  func() (tls.Certificate, error)
}

func newIssued() *issued {
	x := &issued{placeholder: sync.OnceValues(selfSigned)}
	x.certificates.Store(new(map[string]*tls.Certificate))
	x.challenges.Store(new(map[string]*tls.Certificate))
	return x
}

// of returns the ACME certificates of a listener, except for the names that a file covers.
func (x *issued) of(l *distconf.Listener, covered func(name string) bool) (out []tls.Certificate) {
	if l.ACME == nil {
		return nil
	}
	known := *x.certificates.Load()
	for _, name := range l.ACME.Names {
		if c := known[l.ACME.ID(name)]; c != nil && !covered(name) {
			out = append(out, *c)
		}
	}
	return out
}

func selfSigned() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	now := time.Now()
	x := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "no certificate was issued yet"}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(10, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, x, x, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	x, err = x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: x}, err
}

var errNoChallenge = errors.New("no ACME challenge for this name")

// validate makes a listener respond to tls-alpn-01 challenges (RFC 8737). These connections need no client certificate.
func (x *issued) validate(c *tls.Config) {
	response := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{protocolACME}, SessionTicketsDisabled: true,
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if cert := (*x.challenges.Load())[strings.ToLower(hello.ServerName)]; cert != nil {
				return cert, nil
			}
			return nil, errNoChallenge
		}}
	others := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		switch {
		case len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == protocolACME:
			return response, nil
		case others != nil:
			return others(hello)
		}
		return nil, nil
	}
}

const protocolACME = "acme-tls/1"

// SetIssued sets the certificates from ACME servers, by [distconf.ACME.ID]. https listeners use them for new connections.
func (p *Proxy) SetIssued(list map[string]*tls.Certificate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if maps.Equal(list, *p.issued.certificates.Load()) {
		return
	}
	p.issued.certificates.Store(&list)
	for _, s := range p.site.certificates {
		if s != nil && s.listener.ACME != nil {
			s.update(p.log)
		}
	}
}

// Challenge is the response to an ACME challenge: Token and Text for http-01, or a certificate for tls-alpn-01.
type Challenge struct {
	Name, Token, Text string
	Cert, Key         []byte // PEM
}

// SetChallenges replaces the challenges to which all listeners respond. It returns when all event loops use them, or when ctx ends.
func (p *Proxy) SetChallenges(ctx context.Context, list []Challenge) error {
	certificates := map[string]*tls.Certificate{}
	var texts map[string]string
	for _, c := range list {
		if c.Token != "" {
			if texts == nil {
				texts = map[string]string{}
			}
			texts[challengePath+c.Token] = c.Text
			continue
		}
		pair, err := tls.X509KeyPair(c.Cert, c.Key)
		if err != nil {
			return fmt.Errorf("invalid response to tls-alpn-01 for %s: %w", c.Name, err)
		}
		certificates[strings.ToLower(c.Name)] = &pair
	}
	p.issued.challenges.Store(&certificates)
	ready := make(chan struct{}, len(p.workers))
	for _, w := range p.workers {
		if !w.Do(func() { w.challenges = texts; ready <- struct{}{} }) {
			ready <- struct{}{}
		}
	}
	for range p.workers {
		select {
		case <-ready:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

const challengePath = "/.well-known/acme-challenge/"
