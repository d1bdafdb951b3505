package proxy

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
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
