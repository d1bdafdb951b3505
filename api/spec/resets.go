package spec

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// ResetRule determines which failures of a real server reset its established connections. It follows from on_fail and the kind of service.
type ResetRule uint8

// The rules, from the one that resets soonest.
const (
	ResetAlways   ResetRule = iota // any confirmed failure
	ResetIfFailed                  // a lasting failure, other than the rejection of new connections
	ResetIfLost                    // a lasting loss of the host
	ResetNever
)

// Resets returns the rule for the established connections of s.
func (s *Service) Resets() ResetRule {
	h := s.Reaction()
	switch {
	case s.Transport() == ipvs.UDP: // the kernel would send packets from the same port to a server with weight 0 forever
		return ResetAlways
	case h.OnFail == WeightZero:
		return ResetNever
	case h.OnFail == RemoveIfLost:
		return ResetIfLost
	case h.OnFail != Remove, h.RemoveWritten, s.Everywhere, s.Transport() != ipvs.TCP:
		return ResetAlways
	case s.selectsPrimary(), s.Scheduler == "dh": // a demoted primary must lose its sessions, and dh cannot skip a server with weight 0
		return ResetAlways
	}
	return ResetIfFailed
}

// selectsPrimary reports whether the scheduler or a check sends all clients to the server with one role.
func (s *Service) selectsPrimary() bool {
	return s.Scheduler == "fo" || slices.ContainsFunc(s.Checks, func(c Check) bool { return c.SelectsRole })
}

// KeepsRejecting reports whether s has the rule [ResetIfFailed], under which a real server that only rejects new connections gets weight 0
// instead of being removed.
func (s *Service) KeepsRejecting() bool { return s.Resets() == ResetIfFailed }

// ToleratesShortFaults reports whether wrong or late responses must last for some seconds to mark a real server of s down.
func (s *Service) ToleratesShortFaults() bool { return s.omitsTiming() && s.Resets() == ResetIfFailed }

// omitsTiming returns [Service.TimingOmitted], unless s is not persistent, or its checks have been edited.
func (s *Service) omitsTiming() bool {
	timed := func(c Check) bool {
		return c.Interval != checks.DefaultInterval || c.Fast != checks.DefaultFast || c.Fall != checks.DefaultFall
	}
	return s.TimingOmitted && s.Flags&ipvs.Persistent != 0 && !slices.ContainsFunc(s.Checks, timed)
}
