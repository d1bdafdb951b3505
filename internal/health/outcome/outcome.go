// Package outcome counts what clients get, and decides whether they are worse off after a change.
//
// Counts belong to a subject that a change cannot rename: an address and port, or the route or listener that a request had before it.
package outcome

import (
	"net/netip"
	"time"
)

// Failure is a kind of failed connection or request. Each is compared separately, so that an ordinary one does not hide a new one.
type Failure int

const (
	Error    Failure = iota // no reply, or status 5xx
	Rejected                // status 4xx, or a failed TLS handshake
	Unrouted                // no route matches
	Failures                // the number of kinds
)

// Success is the absence of a failure.
const Success = -1

// Counts are the outcomes for a subject since any time.
type Counts struct {
	Served uint64           `json:"served"`
	Failed [Failures]uint64 `json:"failed,omitzero"`
	Moved  uint64           `json:"moved,omitempty"` // requests that another route has matched
	Begun  uint64           `json:"begun,omitempty"` // attempts, even if unfinished or by unknown clients
	// Unknown is the part of Served whose failure a director would not have counted, because it did not know the client.
	Unknown uint64 `json:"unknown,omitempty"`
}

// Add counts a failure, or [Success].
func (c *Counts) Add(f Failure) {
	if f == Success {
		c.Served++
	} else {
		c.Failed[f]++
	}
}

// Share returns the share of a kind of failure.
func (c Counts) Share(f Failure) Share {
	return Share{int(c.Failed[f]), int(c.Total() - min(c.Unknown, c.Served))}
}

// Total returns the number of all outcomes.
func (c Counts) Total() uint64 {
	return c.Served + c.Failed[Error] + c.Failed[Rejected] + c.Failed[Unrouted]
}

// AddGrowth adds the difference between two readings of counters, which may have started again.
func (c *Counts) AddGrowth(from, to Counts) {
	if to.Total() < from.Total() {
		from = Counts{}
	}
	c.Served += to.Served - min(from.Served, to.Served)
	c.Unknown += to.Unknown - min(from.Unknown, to.Unknown)
	c.Moved += to.Moved - min(from.Moved, to.Moved)
	c.Begun += to.Begun - min(from.Begun, to.Begun)
	for i := range c.Failed {
		c.Failed[i] += to.Failed[i] - min(from.Failed[i], to.Failed[i])
	}
}

// Kind is a kind of [Subject].
type Kind string

const (
	Handshakes Kind = "handshakes" // of known TCP clients at an address
	Replies    Kind = "replies"    // to their first data, or on the connections of a route
	Listener   Kind = "listener"
	Route      Kind = "route"
)

// Subject is something that has clients.
type Subject struct {
	Kind    Kind           `json:"kind"`
	Name    string         `json:"name,omitempty"`
	Address netip.AddrPort `json:"address,omitzero"`
}

func (s Subject) String() string {
	if s.Address.IsValid() {
		return "TCP " + s.Address.String()
	}
	if s.Kind == Replies {
		s.Kind = Route
	}
	return string(s.Kind) + " " + s.Name
}

// Reading has the counts of a subject.
type Reading struct {
	Subject
	Counts
	Deferred Deferred `json:"deferred,omitzero"`
}

// Use is whether clients depend on something.
type Use int

const (
	Unused Use = iota
	Used       // it has a connection, or has had a client within [RecentTime]
	Unknown
)

// RecentTime is how long an address counts as used after its last client.
const RecentTime = time.Minute

// Scope selects clients by the address that they use.
type Scope struct {
	Protocol uint16     `json:"protocol"`
	Addr     netip.Addr `json:"address"` // unspecified: all
	First    uint16     `json:"first"`
	Last     uint16     `json:"last"`
	Local    bool       `json:"local,omitempty"` // a program on the node serves them, not IPVS
	Empty    bool       `json:"empty,omitempty"` // IPVS is known to have no entry for them
}

// Contains reports whether the scope has an address and port.
func (s *Scope) Contains(at netip.AddrPort) bool {
	all := s.Addr.IsUnspecified() && (s.Addr.Is6() || at.Addr().Is4())
	return (all || s.Addr == at.Addr()) && s.First <= at.Port() && at.Port() <= s.Last
}

// Query asks a director or a distributor about its clients.
type Query struct {
	Scopes []Scope `json:"scopes,omitempty"`
	// Baseline identifies the routes by which a distributor counts; 0 if no readings are wanted. With Start, they are the present ones.
	Baseline uint64 `json:"baseline,omitempty"`
	Start    bool   `json:"start,omitempty"`
	// Change is set in the last query before the change.
	Change *Change `json:"change,omitempty"`
}

// Change asks for baselines. From then on, a distributor defers the failures of addresses that it has not served.
type Change struct {
	Omit    []Span   `json:"omit,omitempty"`    // the times of undone changes
	Removed []string `json:"removed,omitempty"` // routes whose clients do not count
}

// Report is the response to a [Query].
type Report struct {
	Uses     []Use     `json:"uses,omitempty"` // of each scope
	Readings []Reading `json:"readings,omitempty"`
	// Baselines is the response to [Query.Change].
	Baselines []Reading `json:"baselines,omitzero"`
}
