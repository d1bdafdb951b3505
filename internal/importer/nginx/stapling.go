package nginx

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"strings"
)

// stapling translates ssl_stapling, which has no effect for certificates without an OCSP responder, such as those of Let's Encrypt.
func (t *translator) stapling(s *server) {
	d := s.scope.last("ssl_stapling")
	if d == nil {
		return
	}
	if d.arg(0) == "off" {
		d.st.Done("")
		return
	}
	for _, c := range s.scope.all("ssl_certificate") {
		if path := t.path(c.arg(0)); !strings.Contains(path, "/letsencrypt/") && !lacksResponder(path) {
			d.st.Close("no OCSP responses are sent: clients ask the authority, or skip the check")
			return
		}
	}
	d.st.Done("the certificate has no OCSP responder")
}

// lacksResponder reports whether the certificate in a file is known to have no OCSP responder.
func lacksResponder(path string) bool {
	b, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	block, _ := pem.Decode(b)
	if block == nil {
		return false
	}
	c, err := x509.ParseCertificate(block.Bytes)
	return err == nil && len(c.OCSPServer) == 0
}
