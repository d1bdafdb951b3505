package spec

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// Equal reports whether s and o have equal values in the same order; nil and empty lists are equal.
func (s *Spec) Equal(o *Spec) bool {
	return slices.Equal(s.VIPs, o.VIPs) && s.Distribution.Equal(&o.Distribution) && slices.Equal(s.Tickets, o.Tickets) && s.Timeouts == o.Timeouts &&
		slices.EqualFunc(s.Services, o.Services, func(a, b Service) bool { return a.Equal(&b) })
}

// Equal reports whether s and o have equal values in the same order.
func (s *Service) Equal(o *Service) bool {
	return s.Ports == o.Ports && s.Tunnel == o.Tunnel &&
		s.Name == o.Name && s.Service == o.Service && s.Pool == o.Pool && s.Health == o.Health && s.Drain == o.Drain &&
		s.Adaptive == o.Adaptive && s.Everywhere == o.Everywhere &&
		s.MinServers == o.MinServers && slices.Equal(s.Checks, o.Checks) && slices.Equal(s.RealServers, o.RealServers)
}

// Clone returns a deep copy of the parts of s that can be modified.
func (s *Spec) Clone() Spec {
	c := Spec{VIPs: slices.Clone(s.VIPs), Services: slices.Clone(s.Services), Tickets: slices.Clone(s.Tickets), Timeouts: s.Timeouts, Distribution: s.Distribution.clone()}
	for i := range c.Services {
		c.Services[i].Checks = slices.Clone(c.Services[i].Checks)
		c.Services[i].RealServers = slices.Clone(c.Services[i].RealServers)
	}
	return c
}

// Hash returns the SHA-256 of s, without the settings of individual directors: directors with the same hash have the same desired state.
func (s *Spec) Hash() string {
	sum := sha256.Sum256((&File{Spec: *s}).Format())
	return hex.EncodeToString(sum[:])
}
