// Package flowset remembers any number of flows in limited memory.
package flowset

import (
	"hash/maphash"
	"net/netip"
)

var seed = maphash.MakeSeed()

// Set is a sparse Bloom filter of 2^22 bits, which needs at most about 2 MiB. It has every flow that was added. It also appears to have
// others: 1 in 4,000 with a thousand flows, and 1 in 5 with a million. A nil Set is empty, and cannot be changed.
type Set map[uint16]uint64

func position(client, local netip.AddrPort) (word uint16, bit uint64) {
	h := maphash.Comparable(seed, [2]netip.AddrPort{client, local})
	return uint16(h), 1 << (h >> 58)
}

// Add adds a flow.
func (s Set) Add(client, local netip.AddrPort) {
	word, bit := position(client, local)
	s[word] |= bit
}

// Has reports whether a flow may have been added.
func (s Set) Has(client, local netip.AddrPort) bool {
	word, bit := position(client, local)
	return s[word]&bit != 0
}

// Merge adds the flows of another set.
func (s Set) Merge(other Set) {
	for word, bits := range other {
		s[word] |= bits
	}
}
