package admission

import (
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
	"sort"

	"go4.org/netipx"
)

// family is the index of an address family in a [tables].
type family int

const (
	ipv4 family = iota
	ipv6
)

func familyOf(a netip.Addr) family {
	if a.Is4() {
		return ipv4
	}
	return ipv6
}

// addressWords has the size of an address in words of 32 bits.
var addressWords = [...]int{ipv4: 1, ipv6: 4}

// appendAddress appends the words of an address to a key, the most significant first.
func appendAddress(key []uint32, a netip.Addr) []uint32 {
	b := a.As16()
	for at := 16 - a.BitLen()/8; at < 16; at += 4 {
		key = append(key, binary.BigEndian.Uint32(b[at:]))
	}
	return key
}

// table maps every key to a value. It is a sorted list of rows, each with a key and the value from there up to the next row. The first row
// has the key 0.
type table struct {
	keyWords int
	words    []uint32
}

// tables has a table for each address family.
type tables [2]table

// newTables returns tables with the value 0 for all keys, which consist of an address and some more words.
func newTables(moreWords int) (t tables) {
	for f, words := range addressWords {
		t[f] = table{keyWords: words + moreWords, words: make([]uint32, words+moreWords+1)}
	}
	return t
}

func (t *table) rowWords() int { return t.keyWords + 1 }

func (t *table) rows() int { return len(t.words) / t.rowWords() }

func (t *table) row(i int) (key []uint32, value uint32) {
	r := t.words[i*t.rowWords():]
	return r[:t.keyWords], r[t.keyWords]
}

// setFrom sets the value of all keys from one on, which must not be below that of the last call.
func (t *table) setFrom(key []uint32, value uint32) {
	switch last, current := t.row(t.rows() - 1); {
	case value == current:
	case slices.Equal(last, key):
		t.words[len(t.words)-1] = value
	default:
		t.words = append(append(t.words, key...), value)
	}
}

// find returns the value of a key, like [writer.search].
func (t *table) find(key []uint32) uint32 {
	above := sort.Search(t.rows(), func(i int) bool { k, _ := t.row(i); return slices.Compare(k, key) > 0 })
	_, value := t.row(above - 1)
	return value
}

// setRange sets the value of the keys that consist of prefix and an address in r, and 0 for all above. Calls must be in ascending order.
func (t *tables) setRange(prefix []uint32, r netipx.IPRange, value uint32) {
	var buffer [5]uint32
	key, target := append(buffer[:0], prefix...), &t[familyOf(r.From())]
	target.setFrom(appendAddress(key, r.From()), value)
	if next := r.To().Next(); next.IsValid() {
		target.setFrom(appendAddress(key, next), 0)
	}
}

// rangesOf returns the addresses of list in ascending order. For a long, sorted list, it allocates far less than a set does.
func rangesOf(list []netip.Prefix) iter.Seq[netipx.IPRange] {
	byAddress := func(a, b netip.Prefix) int { return a.Masked().Addr().Compare(b.Masked().Addr()) }
	if !slices.IsSortedFunc(list, byAddress) {
		list = slices.SortedFunc(slices.Values(list), byAddress)
	}
	return func(yield func(netipx.IPRange) bool) {
		for rest := list; len(rest) > 0; {
			r := netipx.RangeOfPrefix(rest[0])
			for rest = rest[1:]; len(rest) > 0 && touches(r, rest[0].Masked().Addr()); rest = rest[1:] {
				if last := netipx.PrefixLastIP(rest[0]); r.To().Less(last) {
					r = netipx.IPRangeFrom(r.From(), last)
				}
			}
			if !yield(r) {
				return
			}
		}
	}
}

// without returns the parts of ranges that are not in excluded. Both are in ascending order, so it reads each only once.
func without(ranges iter.Seq[netipx.IPRange], excluded []netipx.IPRange) iter.Seq[netipx.IPRange] {
	return func(yield func(netipx.IPRange) bool) {
		holes := excluded
	next:
		for r := range ranges {
			for ; len(holes) > 0 && !r.To().Less(holes[0].From()); holes = holes[1:] {
				hole := holes[0]
				if r.From().Less(hole.From()) && !yield(netipx.IPRangeFrom(r.From(), hole.From().Prev())) {
					return
				}
				if !hole.To().Less(r.To()) {
					continue next
				}
				if !hole.To().Less(r.From()) {
					r = netipx.IPRangeFrom(hole.To().Next(), r.To())
				}
			}
			if !yield(r) {
				return
			}
		}
	}
}

// touches reports whether an address is in a range, or follows it directly.
func touches(r netipx.IPRange, a netip.Addr) bool { return r.Contains(a) || r.To().Next() == a }

// tablesOf returns tables with the value 1 for the addresses of list that are not in excluded.
func tablesOf(list []netip.Prefix, excluded []netipx.IPRange) tables {
	t := newTables(0)
	t[ipv4].words = slices.Grow(t[ipv4].words, 2*t[ipv4].rowWords()*len(list))
	for r := range without(rangesOf(list), excluded) {
		t.setRange(nil, r, 1)
	}
	return t
}
