package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// demandTime is how long after a client's request an invalid certificate counts as used.
	demandTime = 24 * time.Hour
	// acmeFraction: an ACME certificate only expires soon in that last part of its lifetime. Its server can put the renewal in the last tenth.
	acmeFraction = 12
)

// demand records when clients have last asked for certificates that are invalid, or will be within demandTime.
type demand struct {
	last sync.Map // by first name
}

// record ignores clients that only get c as the default, such as scanners, because they would reject it anyway.
func (d *demand) record(c *x509.Certificate, serverName string) {
	now := time.Now()
	if now.After(c.NotBefore) && c.NotAfter.Sub(now) > demandTime {
		return
	}
	if serverName == "" && len(c.IPAddresses) > 0 || c.VerifyHostname(serverName) == nil {
		d.last.Store(certfile.Names(c)[0], now)
	}
}

func (d *demand) has(name string, now time.Time) bool {
	last, ok := d.last.Load(name)
	return ok && now.Sub(last.(time.Time)) < demandTime
}

// CertificateProblems returns the loaded certificates that are not valid, or expire soon. Only one goroutine may call it.
func (p *Proxy) CertificateProblems(now time.Time) []problem.Problem {
	s := p.current()
	return s.files.tls.expiries(s.file, now)
}

func (t *siteTLS) expiries(f *distconf.File, now time.Time) (out []problem.Problem) {
	parsed := t.chains
	t.chains = make(map[*tls.Certificate][]*x509.Certificate)
	chainOf := func(pair *tls.Certificate) []*x509.Certificate {
		chain, ok := parsed[pair]
		if !ok {
			chain = certfile.Chain(pair)
		}
		t.chains[pair] = chain
		return chain
	}
	for _, s := range t.served {
		if s != nil {
			out = append(out, s.expiries(chainOf, now)...)
		}
	}
	for _, auth := range f.ClientAuths() {
		list := certfile.AuthorityExpiry("the CA of client_auth", auth.CA, t.authorities(&auth).list, now)
		out = append(out, rated(list, true, !auth.Optional)...)
	}
	unused := f.UnusedPools()
	for i, u := range t.pools {
		p := &f.Pools[i]
		if u != nil && u.roots != nil {
			list := certfile.AuthorityExpiry("pool "+p.Name+": the CA", p.TLS.CA, u.roots.value.Load().list, now)
			out = append(out, rated(list, !slices.Contains(unused, p.Name) && !p.TLS.Insecure, true)...)
		}
		if u != nil && u.pair != nil { // servers may ignore it, and requests that fail are critical by themselves
			what, pair := "pool "+p.Name+": the client certificate", u.pair.value.Load()
			list := append(certfile.LeafExpiry(what, p.TLS.Cert, pair.Leaf, now), certfile.ChainExpiry(what, p.TLS.Cert, chainOf(pair), now)...)
			out = append(out, rated(list, !slices.Contains(unused, p.Name), false)...)
		}
	}
	problem.Sort(out)
	slices.SortStableFunc(out, problem.ByText)
	return slices.CompactFunc(out, func(a, b problem.Problem) bool { return a.Text == b.Text }) // listeners can share a CA file
}

// rated sets the severity of problems. vital means that clients fail while the certificate is not valid.
func rated(list []problem.Problem, used, vital bool) []problem.Problem {
	for i := range list {
		if p := &list[i]; !used {
			p.Severity = problem.Notice
		} else if vital && p.Is(problem.CertificateExpired) {
			p.Severity = problem.Critical
		}
	}
	return list
}

// expiries returns the problems of a listener's certificates. A chain is never critical, because clients may know another one.
func (s *servedCertificates) expiries(chainOf func(*tls.Certificate) []*x509.Certificate, now time.Time) (out []problem.Problem) {
	all := s.status()
	valid := slices.DeleteFunc(slices.Clone(all), func(c CertificateStatus) bool { return rankOf(c.pair.Leaf, false, now) != rankValid })
	for i := range all {
		c := &all[i]
		own := certfile.LeafExpiry(c.title(), c.Source, c.pair.Leaf, now)
		if c.Source == "acme" && c.Expires.Sub(now) > c.Expires.Sub(c.Begins)/acmeFraction && !now.Before(c.Begins) {
			own = nil
		}
		used := len(own) == 0 || !c.supersededBy(valid, now)
		out = append(out, rated(own, used, len(valid) == 0 || s.issued.demand.has(c.Names[0], now))...)
		out = append(out, rated(certfile.ChainExpiry(c.title(), c.Source, chainOf(c.pair), now), used, false)...)
	}
	return out
}

// supersededBy reports whether valid certificates serve all names of c while that is not valid.
func (c *CertificateStatus) supersededBy(valid []CertificateStatus, now time.Time) bool {
	for _, name := range c.pair.Leaf.DNSNames {
		if !slices.ContainsFunc(valid, func(o CertificateStatus) bool {
			return (o.Expires.After(c.Expires) || now.Before(c.Begins)) && o.pair.Leaf.VerifyHostname(name) == nil
		}) {
			return false
		}
	}
	return len(c.pair.Leaf.DNSNames) > 0
}
