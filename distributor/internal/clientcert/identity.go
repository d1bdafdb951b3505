// Package clientcert presents a verified client certificate to placeholders and route conditions, in the formats of nginx and OpenSSL.
package clientcert

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"net/url"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Identity is the verified certificate of a connection. A nil Identity means that the client has none. Attributes are formatted on first
// use, so it belongs to one goroutine.
type Identity struct {
	certificate                           *x509.Certificate
	subject, issuer, fingerprint, encoded string
}

// New returns nil if c is nil.
func New(c *x509.Certificate) *Identity {
	if c == nil {
		return nil
	}
	return &Identity{certificate: c}
}

// Append appends the value of a placeholder. It contains no control characters.
func (id *Identity) Append(b []byte, of distconf.PartOf) []byte {
	switch {
	case of == distconf.OfCertificateVerify && id == nil:
		return append(b, "NONE"...)
	case of == distconf.OfCertificateVerify:
		return append(b, "SUCCESS"...)
	case id == nil:
		return b
	case of == distconf.OfCertificateSerial:
		return id.certificate.SerialNumber.Append(b, 16)
	}
	return append(b, id.attribute(of)...)
}

func (id *Identity) attribute(of distconf.PartOf) string {
	c := id.certificate
	switch of {
	case distconf.OfCertificateSubject:
		if id.subject == "" {
			id.subject = formatName(c.RawSubject)
		}
		return id.subject
	case distconf.OfCertificateIssuer:
		if id.issuer == "" {
			id.issuer = formatName(c.RawIssuer)
		}
		return id.issuer
	case distconf.OfCertificateFingerprint:
		if id.fingerprint == "" {
			sum := sha256.Sum256(c.Raw)
			id.fingerprint = hex.EncodeToString(sum[:])
		}
		return id.fingerprint
	case distconf.OfCertificatePEM:
		if id.encoded == "" {
			text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
			id.encoded = strings.ReplaceAll(url.QueryEscape(string(text)), "+", "%20")
		}
		return id.encoded
	default:
		return ""
	}
}

// Matches reports whether a condition holds.
func (id *Identity) Matches(c *distconf.CertificateCondition) bool {
	if id == nil || c.Absent {
		return id == nil && c.Absent
	}
	return id.has(distconf.OfCertificateSubject, c.Subjects) && id.has(distconf.OfCertificateIssuer, c.Issuers) &&
		id.has(distconf.OfCertificateFingerprint, c.Fingerprints)
}

func (id *Identity) has(of distconf.PartOf, allowed []string) bool {
	return len(allowed) == 0 || slices.Contains(allowed, id.attribute(of))
}
