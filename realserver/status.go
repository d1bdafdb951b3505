package realserver

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/realserver/arpproof"
)

// Phase is the state of a VIP on this host.
type Phase uint8

const (
	Pending  Phase = iota // not processed yet
	Failed                // it could not be bound, or must not be bound yet
	Silent                // bound, and this host is proven not to answer for it
	Unproven              // bound and the settings are applied, but ARP suppression could not be verified
	Answered              // not bound, because this host would answer for it
	Held                  // bound, and the host's own director has it on another interface, where it must answer
)

var phaseNames = [...]string{"pending", "failed", "silent", "unproven", "answered", "held"}

func (p Phase) String() string {
	if int(p) < len(phaseNames) {
		return phaseNames[p]
	}
	return fmt.Sprintf("Phase(%d)", uint8(p))
}

// MarshalText implements encoding.TextMarshaler.
func (p Phase) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// VIPStatus is the state of one VIP.
type VIPStatus struct {
	Address  netip.Addr         `json:"address"`
	Device   string             `json:"device"`
	Bound    bool               `json:"bound"`
	Phase    Phase              `json:"phase"`
	Reason   string             `json:"reason,omitempty"` // why it is not silent
	Verdicts []arpproof.Verdict `json:"verdicts,omitempty"`
}

// Status is the state of an Agent.
type Status struct {
	VIPs      []VIPStatus        `json:"vips"`
	Settings  string             `json:"settings_error,omitempty"`
	Repairs   []admin.Repair     `json:"repairs,omitempty"` // oldest first
	Tunnels   *agentconf.Tunnels `json:"tunnels,omitempty"`
	FittedMTU admin.FittedMTU    `json:"fitted_mtu,omitzero"`
}

// Status returns the state after the last pass.
func (a *Agent) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.status
}

// conclude publishes the status and returns the time until the next pass.
func (a *Agent) conclude() time.Duration {
	st := Status{VIPs: make([]VIPStatus, 0, len(a.cfg.VIPs)), Repairs: slices.Clone(a.repairs), Tunnels: a.cfg.Tunnels}
	st.FittedMTU = a.tunnels.Fitted
	if err := errors.Join(a.settings, a.tunnels.Err); err != nil {
		st.Settings = err.Error()
	}
	counts := map[Phase]int{}
	problem := ""
	again := a.cfg.CheckInterval
	for _, v := range a.order() {
		phase, reason := a.state(v)
		counts[phase]++
		s := VIPStatus{Address: v.addr, Device: a.cfg.Device, Bound: v.bound, Phase: phase, Reason: reason}
		for _, verdict := range v.verdicts {
			s.Verdicts = append(s.Verdicts, verdict.Verdict)
		}
		st.VIPs = append(st.VIPs, s)
		if reason != "" && problem == "" {
			problem = fmt.Sprintf("; %s %s: %s", v.addr, phase, reason)
		}
		for _, t := range [...]time.Time{v.bindAt, v.proveAt} {
			if d := time.Until(t); d > 0 {
				again = min(again, d)
			}
		}
	}
	a.mu.Lock()
	a.status = st
	pending := a.next != nil
	a.mu.Unlock()
	a.opts.Changed()
	if !a.readyDone && !pending {
		a.readyDone = true
		if missing := counts[Pending] + counts[Failed] + counts[Answered]; missing > 0 {
			a.log.Warn("ready, but some VIPs could not be bound; retrying", "silent", counts[Silent], "unproven", counts[Unproven],
				"missing", missing, "such_as", strings.TrimPrefix(problem, "; "))
		} else {
			a.log.Info("ready", "silent", counts[Silent], "unproven", counts[Unproven])
		}
		close(a.ready)
	}
	line := fmt.Sprintf("%d of %d VIPs silent%s", counts[Silent], len(st.VIPs), strings.ReplaceAll(problem, "\n", " "))
	if n := counts[Held]; n > 0 {
		line = fmt.Sprintf("%d held by this host's director, %s", n, line)
	}
	if line != a.summary {
		a.summary = line
		a.opts.Summary(line)
	}
	return again
}
