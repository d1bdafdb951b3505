package certfile

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
)

// ClientCipherSuites returns the cipher suites for TLS 1.2 connections to servers: Go's defaults, and RSA key exchange for servers that
// support nothing else. crypto/tls offers it last.
func ClientCipherSuites() []uint16 {
	out := []uint16{
		tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA,
	}
	for _, s := range tls.CipherSuites() {
		out = append(out, s.ID)
	}
	return out
}

// VerifyServer verifies the chain that a server has presented, for a name. If roots is nil, the authorities of the host are used. With
// other roots, a certificate without alternative names may have the name as its common name, as in OpenSSL.
func VerifyServer(chain []*x509.Certificate, roots *x509.CertPool, name string) error {
	if len(chain) == 0 || name == "" {
		return errors.New("cannot verify the server without a certificate and a name")
	}
	leaf := chain[0]
	o := x509.VerifyOptions{Roots: roots, Intermediates: Pool(chain[1:]), DNSName: name}
	if roots != nil && len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 && strings.EqualFold(leaf.Subject.CommonName, name) {
		o.DNSName = ""
	}
	chains, err := leaf.Verify(o)
	if err == nil && o.DNSName == "" && !anyUnconstrained(chains) {
		err = x509.HostnameError{Certificate: leaf, Host: name}
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// anyUnconstrained reports whether a chain has no name constraints, which crypto/x509 does not apply to common names.
func anyUnconstrained(chains [][]*x509.Certificate) bool {
	for _, chain := range chains {
		constraints := 0
		for _, c := range chain {
			constraints += len(c.PermittedDNSDomains) + len(c.ExcludedDNSDomains) + len(c.PermittedIPRanges) + len(c.ExcludedIPRanges)
		}
		if constraints == 0 {
			return true
		}
	}
	return false
}
