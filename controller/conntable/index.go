package conntable

import (
	"hash/maphash"
	"math"
	"net/netip"
	"slices"
	"time"
)

// record is what a [Comparison] knows about a connection, in 16 bytes. The kernel needs twenty times as much.
type record struct {
	hash    uint32 // with check and the shard, 60 bits of the hash of its key
	check   uint16
	server  uint16 // index in servers
	last    int32  // in ticks since the start of the index
	state   uint8  // index in states; 0 if the kernel is not known to have an entry
	flags   uint8
	reading uint8 // number of the latest reading at the time when the entry was read or sent
	list    uint8 // with hasSocket, number of the latest list of its server that has had the socket
}

// Flags of a record.
const (
	hasSocket    = 1 << iota
	socketClosed // by the client
	ambiguous    // several servers have the socket, and the entry is unknown or its correction unconfirmed
	atHolder     // the holder of the VIP has listed it
	scheduled    // by this kernel
	sent         // the comparison has given the entry its server
	unread       // it was sent, and not read since
	added        // likewise, and it was an open connection that the kernel lacked
)

const (
	tick   = 10 * time.Millisecond
	shards = 1 << 12
)

// index has a record for each connection. A map would need three times the memory.
type index struct {
	seed    maphash.Seed
	start   time.Time
	shards  [shards][]record // each sorted by hash
	states  []string
	servers []netip.AddrPort // with port 0 if it is that of the VIP; the first one stands for any that does not fit
	numbers map[netip.AddrPort]uint16
}

func newIndex() *index {
	return &index{seed: maphash.MakeSeed(), start: time.Now(), states: []string{""}, servers: []netip.AddrPort{{}},
		numbers: make(map[netip.AddrPort]uint16)}
}

// find returns the record of a key. It is valid until the next one is created. Without create, the result may be nil.
func (x *index) find(k key, create bool) *record {
	sum := maphash.Comparable(x.seed, k)
	want, shard := record{hash: uint32(sum >> 32), check: uint16(sum >> 16)}, &x.shards[sum%shards]
	// Hashes are uniform, so the position is close to this estimate.
	list, i := *shard, int(uint64(want.hash)*uint64(len(*shard))>>32)
	for i > 0 && list[i-1].hash >= want.hash {
		i--
	}
	for ; i < len(list) && list[i].hash <= want.hash; i++ {
		if list[i].hash == want.hash && list[i].check == want.check {
			return &list[i]
		}
	}
	if !create {
		return nil
	}
	if len(list) == cap(list) { // append would double it
		list = append(slices.Grow([]record(nil), len(list)+len(list)/8+1), list...)
	}
	*shard = slices.Insert(list, i, want)
	return &(*shard)[i]
}

// filter removes the records for which keep, which may change them, is false.
func (x *index) filter(keep func(*record) bool) {
	for s, list := range &x.shards {
		x.shards[s] = list[:0]
		for i := range list {
			if keep(&list[i]) {
				x.shards[s] = append(x.shards[s], list[i])
			}
		}
	}
}

// serverOf returns the number of the real server of an entry.
func (x *index) serverOf(e *Entry) uint16 {
	at := e.Destination
	if at.Port() == e.Virtual.Port() {
		at = netip.AddrPortFrom(at.Addr(), 0)
	}
	n, ok := x.numbers[at]
	if !ok && len(x.servers) <= math.MaxUint16 {
		n = uint16(len(x.servers))
		x.servers, x.numbers[at] = append(x.servers, at), n
	}
	return n
}

// set records that the kernel has an entry.
func (x *index) set(r *record, e *Entry, reading int) {
	if server := x.serverOf(e); server != r.server {
		r.server, r.flags = server, r.flags&^(hasSocket|socketClosed|sent)
	}
	state := slices.Index(x.states, e.State)
	if state < 0 && len(x.states) <= math.MaxUint8 {
		state, x.states = len(x.states), append(x.states, e.State)
	}
	r.state, r.last, r.reading = uint8(max(state, 0)), int32(e.Last.Sub(x.start)/tick), uint8(reading)
}

// entry returns the kernel's entry with the key of e, if it is known.
func (x *index) entry(r *record, e *Entry) (own Entry, ok bool) {
	to := x.servers[r.server]
	if to.Port() == 0 {
		to = netip.AddrPortFrom(to.Addr(), e.Virtual.Port())
	}
	return Entry{Protocol: e.Protocol, Client: e.Client, Virtual: e.Virtual, Destination: to, State: x.states[r.state],
		Last: x.start.Add(time.Duration(r.last) * tick), scheduled: r.flags&scheduled != 0}, r.state != 0
}
