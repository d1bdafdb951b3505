package clientwatch

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/ipvs"
)

// listingTimeout limits the search for clients in the kernel's table.
const listingTimeout = 1500 * time.Millisecond

// tally has the outcomes of the known clients of an endpoint, for the verification of changes.
type tally struct {
	stages [handshake.Stages]outcome.Counts
	served time.Time // the last time
}

// stageKinds has the kind of subject for each stage.
var stageKinds = [handshake.Stages]outcome.Kind{handshake.Connect: outcome.Handshakes, handshake.Reply: outcome.Replies}

// add counts an entry, and returns what it has added. known is set if a failure of its client would count.
func (t *tally) add(x *entry, known bool) outcome.Counts {
	c := outcome.Counts{Begun: 1}
	switch {
	case x.ok && known:
		c.Served, t.served = 1, x.decided
	case x.ok:
		c.Served, c.Unknown, t.served = 1, 1, x.decided
	case !x.ignored:
		c.Add(outcome.Error)
	}
	t.stages[x.stage].AddGrowth(outcome.Counts{}, c)
	return c
}

// usage is the part of a [snapshot] for [Monitor.Outcomes].
type usage struct {
	tallies   map[netip.AddrPort]tally
	elsewhere map[netip.Addr]bool // has the VIPs of other directors as keys
	hosts     map[netip.Addr]bool // see [site]
	recent    *outcome.History
}

func (l *ledger) usage(s *site) usage {
	u := usage{tallies: make(map[netip.AddrPort]tally, len(l.endpoints)), elsewhere: maps.Clone(l.index.anycast), hosts: s.hosts,
		recent: &l.recent}
	maps.DeleteFunc(u.elsewhere, func(vip netip.Addr, _ bool) bool { return s.held[vip] })
	for a, e := range l.endpoints {
		u.tallies[a] = e.tally
	}
	return u
}

func (u *usage) serves(vip netip.Addr) bool {
	_, other := u.elsewhere[vip]
	return !other
}

// Outcomes responds to the query of a director that verifies a change.
func (m *Monitor) Outcomes(ctx context.Context, q *outcome.Query) (out outcome.Report, err error) {
	u := &m.snapshot.Load().usage
	out.Uses, err = outcome.SocketUses(q.Scopes, u.serves)
	for a, t := range u.tallies {
		for i := range q.Scopes {
			if s := &q.Scopes[i]; s.Protocol == uint16(ipvs.TCP) && s.Contains(a) && time.Since(t.served) < outcome.RecentTime {
				out.Uses[i] = outcome.Used
			}
		}
		for stage, kind := range stageKinds {
			if c := t.stages[stage]; q.Baseline != 0 && c.Total() > 0 {
				out.Readings = append(out.Readings, outcome.Reading{Subject: outcome.Subject{Kind: kind, Address: a}, Counts: c})
			}
		}
	}
	if q.Change != nil && u.recent != nil {
		out.Baselines = u.recent.Baselines(q.Change.Omit, time.Now())
	}
	m.findEntries(ctx, u, q.Scopes, out.Uses)
	return out, err
}

// findEntries searches the kernel's table for the clients of the scopes that appear unused.
func (m *Monitor) findEntries(ctx context.Context, u *usage, scopes []outcome.Scope, uses []outcome.Use) {
	var open []int
	for i, s := range scopes {
		if !s.Local && !s.Empty && u.serves(s.Addr) && uses[i] == outcome.Unused {
			open = append(open, i)
		}
	}
	if len(open) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()
	_, err := m.o.Connections(ctx, true, func(entries []conntable.Entry) error {
		for _, i := range open {
			inScope := func(e conntable.Entry) bool {
				return uint16(e.Protocol) == scopes[i].Protocol && scopes[i].Contains(e.Virtual) && !u.hosts[e.Client.Addr()] &&
					e.UsedWithin(outcome.RecentTime)
			}
			if slices.ContainsFunc(entries, inScope) {
				uses[i] = outcome.Used
			}
		}
		return nil
	})
	for _, i := range open {
		if err != nil && uses[i] == outcome.Unused {
			uses[i] = outcome.Unknown
		}
	}
}
