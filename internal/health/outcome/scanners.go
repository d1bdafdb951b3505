package outcome

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// scannerFailures is the number of failures from which an address that was not served is a scanner.
	scannerFailures = 3
	// servedAge is how long an address is remembered at least after it was served.
	servedAge = 15 * time.Minute
	// filterWords is the size of a Bloom filter, 256 KiB. With 100,000 addresses, it mistakes about one scanner in 200 for a client.
	filterWords = 1 << 15
	// maxNewcomers limits the pairs of address and subject in a verification. The failures of further ones count at once.
	maxNewcomers = 1 << 14
)

// Address is the hash of an IPv4 address, or of the /64 of an IPv6 address.
type Address uint32

// AddressOf returns the hash of a client's address.
func AddressOf(a netip.Addr) Address {
	b := a.As16()
	x := binary.BigEndian.Uint64(b[:])
	if a.Unmap().Is4() {
		x = binary.BigEndian.Uint64(b[8:])
	}
	const multiplier = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	x *= multiplier
	return Address((x ^ x>>32) * multiplier >> 32)
}

// position returns the bits of the address in a Bloom filter.
func (a Address) position() (word int, bits uint64) {
	return int(a % filterWords), 1<<(a>>26) | 1<<(a>>20%64) | 1<<(a>>14%64)
}

// Visitors remembers the addresses that a distributor has served. It may mistake a scanner for a client, but not the reverse. The zero
// value is ready for concurrent use.
type Visitors struct {
	served, former [filterWords]atomic.Uint64 // since rotated, and in the period before
	rotated        time.Time                  // only used by Expire
	// strikes has addresses that were not served, with the number of their failures in place of the lowest byte.
	strikes [1 << 10]atomic.Uint32
}

// Add records an outcome, and reports whether it belongs in a baseline, which omits scanners. For a known client, it writes nothing.
func (v *Visitors) Add(a Address, f Failure) bool {
	word, bits := a.position()
	switch {
	case v.served[word].Load()&bits == bits:
	case f == Success:
		v.served[word].Or(bits)
	case v.former[word].Load()&bits != bits:
		entry, none := &v.strikes[a%Address(len(v.strikes))], uint32(a)&^0xff
		strikes := entry.Load() ^ none
		if strikes == scannerFailures-1 {
			return false
		}
		if strikes >= scannerFailures { // the entry has another address
			strikes = 0
		}
		entry.Store(none + strikes + 1)
	}
	return true
}

// Expire forgets old addresses. One goroutine must call it regularly.
func (v *Visitors) Expire(now time.Time) {
	v.rotated = cmp.Or(v.rotated, now)
	if now.Sub(v.rotated) < servedAge {
		return
	}
	v.rotated = now
	for i := range v.served {
		if v.former[i].Load()|v.served[i].Load() != 0 { // pages that are never written need no memory
			v.former[i].Store(v.served[i].Swap(0))
		}
	}
}

// Deferred has the failures of addresses that were not served before a change. They decrease when one turns out to be a scanner.
type Deferred struct {
	Clients [Failures]uint64 `json:"clients,omitzero"`
	// Suspects are scanners that get no 4xx. They are probably clients if no other address is served.
	Suspects [Failures]uint64 `json:"suspects,omitzero"`
}

// AddGrowth adds the difference between two readings, unless it is negative.
func (d *Deferred) AddGrowth(from, to Deferred) {
	for f := range Failures {
		d.Clients[f] += to.Clients[f] - min(from.Clients[f], to.Clients[f])
		d.Suspects[f] += to.Suspects[f] - min(from.Suspects[f], to.Suspects[f])
	}
}

// Newcomers separates scanners from clients during a verification. It is safe for concurrent use.
type Newcomers struct {
	known [filterWords]uint64

	mu     sync.Mutex // guards visits
	visits map[visit]Counts
}

type visit struct {
	by Address
	of *Subject
}

// Newcomers starts to watch the addresses that have not been served so far.
func (v *Visitors) Newcomers() *Newcomers {
	n := &Newcomers{visits: make(map[visit]Counts)}
	for i := range n.known {
		n.known[i] = v.served[i].Load() | v.former[i].Load()
	}
	return n
}

// Defer records an outcome, and reports whether it is a failure that [Newcomers.Deferred] counts instead of the caller. A subject must
// always have the same pointer.
func (n *Newcomers) Defer(of *Subject, a Address, f Failure) bool {
	if word, bits := a.position(); n.known[word]&bits == bits {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	c, seen := n.visits[visit{a, of}]
	if !seen && len(n.visits) == maxNewcomers {
		return false
	}
	c.Add(f)
	n.visits[visit{a, of}] = c
	return f != Success
}

// Deferred returns the deferred failures. An address is a scanner if at least [scannerFailures] and most of its requests have failed.
func (n *Newcomers) Deferred() map[Subject]Deferred {
	n.mu.Lock()
	visits := maps.Clone(n.visits)
	n.mu.Unlock()
	totals := make(map[Address]Counts)
	for v, c := range visits {
		if v.of.Kind != Listener { // which has all other outcomes of its routes
			c = Counts{Failed: [Failures]uint64{Unrouted: c.Failed[Unrouted]}}
		}
		c.AddGrowth(Counts{}, totals[v.by])
		totals[v.by] = c
	}
	out := make(map[Subject]Deferred)
	for v, c := range visits {
		sum, all := out[*v.of], totals[v.by]
		if v.of.Kind == Replies {
			all = c
		}
		if failed := all.Total() - all.Served; failed < scannerFailures || failed <= all.Served {
			sum.AddGrowth(Deferred{}, Deferred{Clients: c.Failed})
		} else if all.Failed[Rejected] == 0 {
			sum.AddGrowth(Deferred{}, Deferred{Suspects: c.Failed})
		}
		out[*v.of] = sum
	}
	return out
}
