package spec

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/drover-lb/drover/internal/conf/listdiff"
)

// Equal reports whether s and o have equal values in the same order; nil and empty lists are equal.
func (s *Spec) Equal(o *Spec) bool {
	if !slices.Equal(s.NeverBan, o.NeverBan) {
		return false
	}
	return slices.Equal(s.VIPs, o.VIPs) && s.Distribution.Equal(&o.Distribution) && slices.Equal(s.Tickets, o.Tickets) && s.Timeouts == o.Timeouts &&
		slices.EqualFunc(s.Sources, o.Sources, Source.equal) && equalServices(s.Services, o.Services)
}

func equalServices(a, b []Service) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if !a[i].Equal(&b[i]) {
			return false
		}
	}
	return true
}

// Equal reports whether s and o have equal values in the same order.
func (s *Service) Equal(o *Service) bool {
	if s.omitsTiming() != o.omitsTiming() || !s.Clients.Equal(&o.Clients) {
		return false
	}
	if s.OneBackup != o.OneBackup || !slices.Equal(s.Shares, o.Shares) || !slices.Equal(s.Members, o.Members) {
		return false
	}
	return s.Ports == o.Ports && s.Tunnel == o.Tunnel &&
		s.Name == o.Name && s.Service == o.Service && s.Pool == o.Pool && s.Health == o.Health && s.Drain == o.Drain &&
		s.Adaptive == o.Adaptive && s.Everywhere == o.Everywhere && slices.Equal(s.DrainedMembers, o.DrainedMembers) &&
		s.MinServers == o.MinServers && listdiff.Equal(s.Checks, o.Checks) && listdiff.Equal(s.RealServers, o.RealServers)
}

// Clone returns a deep copy of the parts of s that can be modified.
func (s *Spec) Clone() Spec {
	c := Spec{VIPs: slices.Clone(s.VIPs), Services: slices.Clone(s.Services), Tickets: slices.Clone(s.Tickets), Timeouts: s.Timeouts, Distribution: s.Distribution.clone()}
	c.Sources, c.NeverBan = cloneSources(s.Sources), slices.Clone(s.NeverBan)
	for i := range c.Services {
		c.Services[i].Clients.Allow = slices.Clone(c.Services[i].Clients.Allow)
		c.Services[i].Clients.Deny = slices.Clone(c.Services[i].Clients.Deny)
		c.Services[i].Checks = slices.Clone(c.Services[i].Checks)
		c.Services[i].RealServers = slices.Clone(c.Services[i].RealServers)
		c.Services[i].DrainedMembers = slices.Clone(c.Services[i].DrainedMembers)
		c.Services[i].Shares, c.Services[i].Members = slices.Clone(c.Services[i].Shares), slices.Clone(c.Services[i].Members)
	}
	return c
}

// Hash returns the SHA-256 of s, without the settings of individual directors: directors with the same hash have the same desired state.
func (s *Spec) Hash() string {
	w := writer{digest: sha256.New()}
	w.file(&File{Spec: *s})
	w.flush()
	return hex.EncodeToString(w.digest.Sum(nil))
}

// FormatAndHash returns the results of [Spec.Format] and [Spec.Hash], in about the time of one.
func (s *Spec) FormatAndHash() (text []byte, hash string) {
	w := writerFor(s)
	w.director(new(Options))
	settings := len(w.b)
	w.spec(s)
	sum := sha256.Sum256(w.b)
	return w.b[settings:], hex.EncodeToString(sum[:])
}
