package proxy

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/drover-lb/drover/distributor/config"
)

// appendCertificate appends an attribute of the verified client certificate, or nothing if there is none.
func (c *client) appendCertificate(b []byte, of config.PartOf) []byte {
	if c.secure == nil || c.secure.certificate == nil {
		if of == config.OfCertificateVerify {
			return append(b, "NONE"...)
		}
		return b
	}
	switch x := c.secure.certificate; of {
	case config.OfCertificateSubject:
		return appendPrintable(b, x.Subject.String())
	case config.OfCertificateIssuer:
		return appendPrintable(b, x.Issuer.String())
	case config.OfCertificateSerial:
		return x.SerialNumber.Append(b, 16)
	case config.OfCertificateFingerprint:
		sum := sha256.Sum256(x.Raw)
		return hex.AppendEncode(b, sum[:])
	case config.OfCertificateVerify:
		return append(b, "SUCCESS"...)
	default:
		return b
	}
}

// appendPrintable appends a distinguished name and escapes control characters as in RFC 4514: a newline would start another header field.
func appendPrintable(b []byte, name string) []byte {
	for _, c := range []byte(name) {
		if c < ' ' || c == 0x7f {
			b = fmt.Appendf(b, "\\%02X", c)
		} else {
			b = append(b, c)
		}
	}
	return b
}
