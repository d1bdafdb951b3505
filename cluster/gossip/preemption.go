package gossip

import (
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
)

// PreemptionWait is the reason why a director with preempt: does not ask the active one, which has a lower priority, to hand over yet.
type PreemptionWait struct {
	Group string `json:"group"`
	// Code is delay, step_down, connections, overloaded, old_version, no_majority, leaving or tracker.
	Code Code   `json:"code"`
	Text string `json:"text"`
	// Until is when the wait ends at the latest, unless its cause recurs. It is absent if the wait lasts as long as its cause.
	Until time.Time `json:"until,omitzero"`
}

// AddPreemptionWait adds the wait in the status of a group, if there is one.
func (d *Director) AddPreemptionWait(st *election.Status) {
	w := st.Preemption
	if w.Code == "" {
		return
	}
	out := PreemptionWait{Group: st.Group, Code: Code(w.Code), Text: w.Why}
	if w.Until != election.Forever {
		out.Until = time.Now().Add(w.Until - lease.Now()).Round(time.Second).UTC() // rounded, so that the announcement stays the same
	}
	d.PreemptionWaits = append(d.PreemptionWaits, out)
}
