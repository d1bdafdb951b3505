package proxy

import (
	"crypto/tls"
	"maps"
	"slices"
	"strings"
	"time"
)

// findStandIns returns valid certificates of earlier settings for the ACME names that have none yet. It prefers those that are in use to
// the newest stored ones. mu is held.
func (s *servedCertificates) findStandIns(now time.Time) (out []*tls.Certificate) {
	a, known := s.listener.ACME, *s.issued.certificates.Load()
	if a == nil {
		return nil
	}
	valid := func(c *tls.Certificate) bool { return c != nil && rankOf(c.Leaf, false, now) == rankValid }
	pending, wildcards, taken := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, name := range a.Names {
		if !valid(known[a.ID(name)]) && !s.fileCovers(name, rankExpiring) {
			pending[name], wildcards[wildcardOf(name)] = true, true
		}
	}
	if len(pending) == 0 {
		return nil
	}
	stored := slices.SortedFunc(maps.Values(known), func(a, b *tls.Certificate) int { return b.Leaf.NotBefore.Compare(a.Leaf.NotBefore) })
	for _, c := range slices.Concat(s.standIns, stored) {
		before := len(taken)
		for _, name := range c.Leaf.DNSNames {
			name = strings.ToLower(name)
			if valid(c) && (pending[name] || wildcards[name] || pending[wildcardOf(name)]) {
				taken[name] = true
			}
		}
		if len(taken) > before {
			out = append(out, c)
		}
	}
	return out
}

// wildcardOf returns the wildcard that covers a name.
func wildcardOf(name string) string {
	_, parent, _ := strings.Cut(name, ".")
	return "*." + parent
}

// certificatesInUse returns the certificates that the listeners of a site serve. s may be nil.
func (s *site) certificatesInUse() (out []*tls.Certificate) {
	if s == nil {
		return nil
	}
	for _, served := range s.certificates {
		if served != nil {
			for _, n := range served.current.Load().names {
				out = append(out, new(*n.all[0]))
			}
		}
	}
	return out
}
