package certfile

import (
	"crypto/x509"
	"fmt"
	"time"
)

// expiryWarning is how long before the expiry warnings start, unless a quarter of the certificate's lifetime is shorter.
const expiryWarning = 14 * 24 * time.Hour

// Names returns the host names and addresses of a certificate, or its common name if it has none.
func Names(c *x509.Certificate) []string {
	names := c.DNSNames
	for _, a := range c.IPAddresses {
		names = append(names[:len(names):len(names)], a.String())
	}
	if len(names) == 0 {
		return []string{c.Subject.CommonName}
	}
	return names
}

// ValidityWarning returns a warning about the validity period of a certificate, or "" if it is valid for long enough. what is the subject
// of the sentence.
func ValidityWarning(what string, begins, expires, now time.Time) string {
	switch left := expires.Sub(now); {
	case now.Before(begins):
		return fmt.Sprintf("%s is not valid before %s: correct the clock of this host, or replace the certificate", what,
			begins.UTC().Format(time.DateTime))
	case left <= 0:
		return fmt.Sprintf("%s expired on %s: renew it", what, expires.UTC().Format(time.DateOnly))
	case left > min(expiryWarning, expires.Sub(begins)/4):
		return ""
	case left > 48*time.Hour:
		return fmt.Sprintf("%s expires in %d days, on %s: renew it", what, left/(24*time.Hour), expires.UTC().Format(time.DateOnly))
	default:
		return fmt.Sprintf("%s expires in %d hours: renew it", what, left/time.Hour)
	}
}
