package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/problem"
)

// servedCertificates are the certificates of an https listener. They can change at runtime.
type servedCertificates struct {
	listener *distconf.Listener
	issued   *issued
	current  atomic.Pointer[certificates]

	pairs []*followed[tls.Certificate] // in the order of the listener's Certificates

	mu       sync.Mutex         // guards the following fields, and serialises changes of current
	ranks    []rank             // of the certificates in current
	standIns []*tls.Certificate // see findStandIns
}

// readCertificates reads the certificate files of an https listener. previous are the certificates of the configuration before.
func readCertificates(l *distconf.Listener, issued *issued, previous []*tls.Certificate) (*servedCertificates, error) {
	s := &servedCertificates{listener: l, issued: issued, standIns: previous}
	for _, files := range l.Certificates {
		x, err := followKeyPair(files.Cert, files.Key)
		if err != nil {
			return nil, fmt.Errorf("listener %s: %s and %s: %w", l.Name, files.Cert, files.Key, err)
		}
		s.pairs = append(s.pairs, x)
	}
	return s, s.use(true)
}

// takeover is how long before the expiry of a file ACME replaces it, unless a quarter of its lifetime is shorter. Other ACME clients renew
// earlier, so a file that is still maintained stays in use.
const takeover = 21 * 24 * time.Hour

// rankOf returns the rank of a certificate. replaceable is true for the files of a listener with ACME.
func rankOf(c *x509.Certificate, replaceable bool, now time.Time) rank {
	switch left := c.NotAfter.Sub(now); {
	case left <= 0 || now.Before(c.NotBefore):
		return rankInvalid
	case replaceable && left < min(takeover, c.NotAfter.Sub(c.NotBefore)/4):
		return rankExpiring
	}
	return rankValid
}

// fileCovers reports whether a file has a certificate for the name with a rank up to worst.
func (s *servedCertificates) fileCovers(name string, worst rank) bool {
	return slices.ContainsFunc(s.pairs, func(x *followed[tls.Certificate]) bool {
		leaf := x.value.Load().Leaf
		return leaf.VerifyHostname(name) == nil && rankOf(leaf, true, time.Now()) <= worst
	})
}

// use puts the current certificates into effect for new connections, if they have changed or time has changed their ranks.
func (s *servedCertificates) use(changed bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []tls.Certificate
	for _, x := range s.pairs {
		list = append(list, *x.value.Load())
	}
	list = append(list, s.issued.of(s.listener, func(name string) bool { return s.fileCovers(name, rankValid) })...)
	ranks, now := make([]rank, len(list)), time.Now()
	for i := range list {
		ranks[i] = rankOf(list[i].Leaf, s.listener.ACME != nil && i < len(s.pairs), now)
	}
	standIns := s.findStandIns(now)
	changed = changed || !slices.Equal(standIns, s.standIns)
	s.standIns = standIns
	for _, c := range standIns {
		list, ranks = append(list, *c), append(ranks, rankExpiring)
	}
	if len(list) == 0 { // health checks and ACME servers must be able to connect
		c, err := s.issued.placeholder()
		if err != nil {
			return err
		}
		list, ranks = append(list, c), append(ranks, rankInvalid)
	}
	if changed || !slices.Equal(ranks, s.ranks) {
		s.ranks = ranks
		s.current.Store(newCertificates(list, ranks...))
	}
	return nil
}

// update calls use after a change.
func (s *servedCertificates) update(log *slog.Logger) { s.logFailure(log, s.use(true)) }

func (s *servedCertificates) logFailure(log *slog.Logger, err error) {
	if err != nil {
		log.Error("failed to use changed certificates", "listener", s.listener.Name, "error", err)
	}
}

func (s *servedCertificates) of(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	c, err := s.current.Load().of(hello)
	s.issued.demand.record(c.Leaf, hello.ServerName)
	return c, err
}

// reread reads changed files again, and replaces certificates that have expired.
func (s *servedCertificates) reread(log *slog.Logger) {
	changed := false
	for _, x := range s.pairs {
		changed = x.reread(log) || changed
	}
	s.logFailure(log, s.use(changed))
}

// CertificateStatus describes a certificate of an https listener.
type CertificateStatus struct {
	Listener string
	Names    []string
	Source   string // a file name, acme, or previous
	Begins   time.Time
	Expires  time.Time

	pair *tls.Certificate
}

// Certificates returns the current certificates of all https listeners.
func (p *Proxy) Certificates() (out []CertificateStatus) {
	for _, s := range p.current().certificates {
		if s != nil {
			out = append(out, s.status()...)
		}
	}
	return out
}

// NeedsCertificate reports whether an https listener has no certificate for the name from a file, or only one that expires soon.
func (p *Proxy) NeedsCertificate(listener, name string) bool {
	return !p.fileCovers(listener, name, rankValid)
}

func (p *Proxy) fileCovers(listener, name string, worst rank) bool {
	return slices.ContainsFunc(p.current().certificates, func(s *servedCertificates) bool {
		return s != nil && s.listener.Name == listener && s.fileCovers(name, worst)
	})
}

// status omits files that ACME has replaced for all of their names, and ACME certificates for names that a file covers.
func (s *servedCertificates) status() (out []CertificateStatus) {
	var issued []CertificateStatus
	replaced := map[string]bool{}
	if a := s.listener.ACME; a != nil {
		known := *s.issued.certificates.Load()
		for _, name := range a.Names {
			if c := known[a.ID(name)]; c != nil && !s.fileCovers(name, rankValid) {
				issued, replaced[name] = append(issued, statusOf(s.listener, "acme", c)), rankOf(c.Leaf, false, time.Now()) == rankValid
			}
		}
	}
	for _, x := range s.pairs {
		status := statusOf(s.listener, x.paths[0], x.value.Load())
		inUse := rankOf(x.value.Load().Leaf, true, time.Now()) == rankValid
		if inUse || slices.ContainsFunc(status.Names, func(name string) bool { return !replaced[strings.ToLower(name)] }) {
			out = append(out, status)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.standIns {
		issued = append(issued, statusOf(s.listener, "previous", c))
	}
	return append(out, issued...)
}

func statusOf(l *distconf.Listener, source string, pair *tls.Certificate) CertificateStatus {
	x := pair.Leaf
	return CertificateStatus{Listener: l.Name, Names: certfile.Names(x), Source: source, Begins: x.NotBefore, Expires: x.NotAfter, pair: pair}
}

// Warning returns a warning about the validity of the certificate, or "" if it is valid for long enough.
func (c *CertificateStatus) Warning(now time.Time) string {
	return certfile.ValidityWarning(c.title()+" ("+c.Source+")", c.Begins, c.Expires, now)
}

func (c *CertificateStatus) title() string {
	return "listener " + c.Listener + ": the certificate of " + c.Names[0]
}

// CertificateWarnings returns warnings for the certificates in a configuration that have expired or will expire soon, and for its
// revocation lists.
func CertificateWarnings(f *distconf.File, now time.Time) (out []string) {
	for _, auth := range f.ClientAuths() {
		if a, err := readClientAuthorities(auth); certfile.IgnoreDamage(err) == nil {
			out = append(out, a.revocations.Warnings(now)...)
		}
	}
	slices.Sort(out)
	out = slices.Compact(out)
	if t, _ := newSiteTLS(f, newTicketKeys(), newIssued(), nil); t != nil { // Check reports the error
		out = append(out, problem.Texts(t.expiries(f, now))...)
	}
	return out
}
