package probe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/certfile"
)

// tlsConfig returns the TLS configuration of the probe. Files are read each time, because they may be renewed.
func (w *wire) tlsConfig(protocols ...string) (*tls.Config, error) {
	t := &w.target.Check.TLS
	c := &tls.Config{ServerName: t.ServerName, InsecureSkipVerify: t.Insecure, NextProtos: protocols,
		CipherSuites: certfile.ClientCipherSuites(), Renegotiation: tls.RenegotiateOnceAsClient}
	if t.CA != "" {
		pem, err := certfile.ReadPEM(t.CA)
		if err != nil {
			return nil, err
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%q has no PEM certificate", t.CA)
		}
		if !t.Insecure { // as the distributor verifies its servers
			c.InsecureSkipVerify = true
			c.VerifyConnection = func(s tls.ConnectionState) error {
				return certfile.VerifyServer(s.PeerCertificates, c.RootCAs, t.ServerName)
			}
		}
	}
	if t.Cert != "" {
		pair, err := certfile.KeyPair(t.Cert, t.Key)
		if certfile.IgnoreDamage(err) != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// dialTLS connects and completes the TLS handshake.
func (w *wire) dialTLS(ctx context.Context, protocols ...string) (net.Conn, error) {
	config, err := w.tlsConfig(protocols...)
	if err != nil {
		return nil, &healthcheck.SetupError{Err: err}
	}
	plain, err := w.dial(ctx, "tcp")
	if err != nil {
		return nil, err
	}
	c := tls.Client(plain, config)
	w.progress.handshake.Store(true)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	w.progress.handshake.Store(false)
	return c, nil
}

// tls completes the handshake, runs the steps, and closes the connection properly.
func (w *wire) tls(ctx context.Context) error {
	c, err := w.dialTLS(ctx)
	if err != nil {
		return err
	}
	if w.target.Check.Steps != "" {
		defer func() { _ = c.Close() }() // the server may have closed it after the last step
		return w.converse(ctx, c)
	}
	return c.Close()
}
