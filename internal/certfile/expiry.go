package certfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/problem"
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

// LeafExpiry returns a degraded problem if c is not valid, or expires soon. what describes it, and source is its file.
func LeafExpiry(what, source string, c *x509.Certificate, now time.Time) []problem.Problem {
	subject := what + " (" + source + ")"
	text := ValidityWarning(subject, c.NotBefore, c.NotAfter, now)
	if text == "" {
		return nil
	}
	kind := problem.OfValidity(!now.Before(c.NotBefore) && now.Before(c.NotAfter))
	return []problem.Problem{kind.New(problem.Details{Severity: problem.Degraded, Subject: subject, Text: text})}
}

// AuthorityExpiry is like [LeafExpiry] for the certificate of a list that expires last, because bundles keep retired authorities. Those
// that are not valid yet only count if there is no other.
func AuthorityExpiry(what, source string, list []*x509.Certificate, now time.Time) []problem.Problem {
	if len(list) == 0 {
		return nil
	}
	last := list[0]
	for _, c := range list {
		if !now.Before(c.NotBefore) && (now.Before(last.NotBefore) || c.NotAfter.After(last.NotAfter)) {
			last = c
		}
	}
	return LeafExpiry(what, source, last, now)
}

// Chain returns the certificates of a pair after its leaf.
func Chain(pair *tls.Certificate) []*x509.Certificate {
	chain, _ := x509.ParseCertificates(slices.Concat(pair.Certificate[1:]...)) // damage is reported when the file is read
	return chain
}

// ChainExpiry is like [LeafExpiry] for each authority in a chain. One that is listed several times, as after a cross-signature, counts by
// its latest expiry.
func ChainExpiry(what, source string, chain []*x509.Certificate, now time.Time) (out []problem.Problem) {
	for _, c := range chain {
		same := slices.DeleteFunc(slices.Clone(chain), func(o *x509.Certificate) bool { return !bytes.Equal(o.RawSubject, c.RawSubject) })
		if same[0] == c {
			out = append(out, AuthorityExpiry(fmt.Sprintf("%s: the authority %q in its chain", what, c.Subject.CommonName), source, same, now)...)
		}
	}
	return out
}
