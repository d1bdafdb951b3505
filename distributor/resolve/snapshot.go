package resolve

import (
	"net/netip"
	"time"
)

// Record has the known addresses of a name, for another process.
type Record struct {
	Source string       `json:"source,omitempty"` // the absolute name that has them
	V4     []netip.Addr `json:"v4,omitempty"`
	V6     []netip.Addr `json:"v6,omitempty"`

	Expires time.Time `json:"expires,omitzero"` // the end of their TTL

	MissingSince time.Time `json:"missing_since,omitzero"` // see [Result]
	Presumed     bool      `json:"presumed,omitempty"`     // no NXDOMAIN has confirmed that
}

// Snapshot returns the known addresses by name.
func (r *Resolver) Snapshot() map[string]Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[string]Record, len(r.names))
	for host, n := range r.names {
		k := n.known
		if len(k.addresses()) == 0 {
			k = n.unexpired()
		}
		out[host] = Record{k.source, k.v4, k.v6, n.expires, n.missing, n.presumed}
	}
	return out
}

// Restore gives the names of the next call of [Resolver.Use] their addresses until a lookup replaces them.
func (r *Resolver) Restore(snapshot map[string]Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restored = snapshot
}
