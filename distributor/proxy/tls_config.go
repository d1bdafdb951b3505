package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/plaintext"
)

// tlsConfigs loads the certificates of all https listeners. The results have the indexes of the listeners and are nil for other protocols.
// keys are the session ticket keys.
func tlsConfigs(f *config.File, keys *ticketKeys, issued *issued) ([]*tls.Config, []*servedCertificates, error) {
	if err := keys.from(f); err != nil {
		return nil, nil, err
	}
	out, all := make([]*tls.Config, len(f.Listeners)), make([]*servedCertificates, len(f.Listeners))
	for i := range f.Listeners {
		l := &f.Listeners[i]
		if l.Protocol != config.HTTPS {
			continue
		}
		c := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"},
			// Without this, the first 128 KiB of a connection are sent in records of about 1 KiB.
			DynamicRecordSizingDisabled: true}
		served, err := readCertificates(l, issued)
		if err != nil {
			return nil, nil, err
		}
		c.GetCertificate = served.of
		keys.use(c)
		out[i], all[i] = c, served
	}
	return out, all, nil
}

// serverTLS returns the TLS configurations for connections to real servers, by index of the pool.
func serverTLS(f *config.File) ([]*tls.Config, error) {
	out := make([]*tls.Config, len(f.Pools))
	for i := range f.Pools {
		p := &f.Pools[i]
		if p.TLS == nil {
			continue
		}
		c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: p.TLS.ServerName, InsecureSkipVerify: p.TLS.Insecure, DynamicRecordSizingDisabled: true,
			NextProtos: []string{"http/1.1"}, ClientSessionCache: tls.NewLRUClientSessionCache(0)}
		if p.H2C {
			c.NextProtos = []string{"h2"}
		}
		if p.TLS.CA != "" {
			pem, err := plaintext.ReadPEM(p.TLS.CA)
			if err != nil {
				return nil, fmt.Errorf("pool %s: %w", p.Name, err)
			}
			if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(pem) {
				return nil, fmt.Errorf("pool %s: %s contains no certificate", p.Name, p.TLS.CA)
			}
		}
		if p.TLS.Cert != "" {
			pair, err := keyPair(p.TLS.Cert, p.TLS.Key)
			if err != nil {
				return nil, fmt.Errorf("pool %s: %s and %s: %w", p.Name, p.TLS.Cert, p.TLS.Key, err)
			}
			c.Certificates = []tls.Certificate{pair}
		}
		out[i] = c
	}
	return out, nil
}

func keyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := plaintext.ReadPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := plaintext.ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
