package health

import (
	"cmp"
	"maps"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/ipvs"
)

// View has the verdicts for the real servers of all checked services. It is immutable.
type View map[ipvs.Key]*Service

// Service has the verdicts for the real servers of one service.
type Service struct {
	Servers map[ipvs.DestKey]Verdict
	Panics  bool // too many servers went down at once
	Sorry   bool // the sorry server is in use
	// BelowQuorum is set if the available servers weigh less than the quorum.
	BelowQuorum bool
	// Unproven is set if servers stay in use although they fail a changed check, because it has never passed on any server.
	Unproven bool
	// Paths has the changes of path, at the steps that they can take.
	Paths PathChanges

	// Only a view from the active director has the following fields.

	configured map[ipvs.DestKey]ipvs.Destination // paths in its specification
	cut        bool                              // see [healthcheck.Shared]
}

// Verdict is the state of a real server, and how it is used.
type Verdict struct {
	State   State
	Since   time.Time
	Reason  string            // why it is down, or not fully up
	Cause   healthcheck.Cause // of a failure in Reason; "" if there is none
	Weight  uint32            // relative to the other servers of the service; valid if the server is up or Kept
	Kept    bool              // it is down, but still in use
	Portion Portion           // components of Weight
	Memory  Memory
	// Provisional is set if it is down, but its failure is not confirmed. It then keeps its connections.
	Provisional bool
	// Rejecting is set if the failure stays provisional because the server only rejects new connections, or is held down after that. It
	// is then also added to a table that lacks it, for the connections from other directors.
	Rejecting bool
	// Retained is set if its failure is confirmed, but on_fail lets it keep its connections, at least for now.
	Retained bool
	// Fault is only set while on_fail needs it to decide on the connections.
	Fault Fault
}

// same reports whether s and o result in the same table.
func (s *Service) same(o *Service) bool {
	if o == nil || !s.Paths.equal(o.Paths) {
		return false
	}
	return s.Panics == o.Panics && s.Sorry == o.Sorry && maps.EqualFunc(s.Servers, o.Servers, func(a, b Verdict) bool {
		return a.tableInputs() == b.tableInputs()
	})
}

// tableInputs has the parts of a [Verdict] that determine the entry of its server in the table.
type tableInputs struct {
	state                                          State
	weight                                         uint32
	fault                                          Fault
	kept, provisional, rejecting, retained, passes bool
}

func (v *Verdict) tableInputs() tableInputs {
	return tableInputs{v.State, v.Weight, v.Fault, v.Kept, v.Provisional, v.Rejecting, v.Retained, v.passes()}
}

// of returns the verdict for a server, by default unknown.
func (v View) of(service ipvs.Key, server ipvs.DestKey) Verdict {
	if s := v[service]; s != nil {
		return s.Servers[server]
	}
	return Verdict{}
}

// OnTrial reports whether a server stays in service because it only fails changed checks that have never passed.
func (v *Verdict) OnTrial() bool { return v.Memory.Spared && v.Cause != healthcheck.CauseListenerGone }

// Failure returns why a server is down; "" if it is not down.
func (v *Verdict) Failure() string {
	if v.State != Down {
		return ""
	}
	return v.Reason
}

// Explanation returns the reason for the state of a server, and why it stays in service if it is kept.
func (v *Verdict) Explanation() string {
	failure := cmp.Or(v.Reason, "its checks fail")
	switch {
	case v.Memory.Spared && !v.OnTrial():
		return failure + ", but it stays in service because a service without checks keeps its floor"
	case v.Memory.Spared:
		return failure + ", but it stays in service because the changed check has never passed on any server"
	case v.Kept && v.Memory.Late:
		return failure + ", but it stays in service because the other servers are no faster"
	case v.Kept:
		return failure + ", but it stays in service because too many servers went down at once"
	}
	return v.Reason
}
