package cluster

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// largeAtOnce is how many real servers receive large records at a time, which limits the memory for the copies.
	largeAtOnce = 32
	// slowStream is when a send stops counting against that: its host may be dead, and must not delay the others.
	slowStream = 250 * time.Millisecond
)

// largeRecords sends own records that do not fit into a packet to members, over streams. Each member has its own sender, so nobody waits
// for a dead host. A member that misses a record receives it with the next full state exchange.
type largeRecords struct {
	encode func(keys []string) []byte
	send   func(ctx context.Context, to string, addr netip.AddrPort, msg []byte)
	turns  chan struct{} // capacity largeAtOnce

	mu   sync.Mutex
	owed map[string]*debt // by member, while its sender runs
}

// debt is what a member has yet to receive.
type debt struct {
	to   Member
	keys map[string]bool
}

// newLargeRecords returns a sender. encode returns the current values of some keys.
func newLargeRecords(encode func([]string) []byte, send func(context.Context, string, netip.AddrPort, []byte)) *largeRecords {
	return &largeRecords{encode: encode, send: send, turns: make(chan struct{}, largeAtOnce), owed: make(map[string]*debt)}
}

// add sends the records with some keys to some members, until ctx ends. It does not block.
func (l *largeRecords) add(ctx context.Context, keys map[string]bool, members []Member) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range members {
		if l.owed[m.Name] == nil {
			l.owed[m.Name] = &debt{keys: make(map[string]bool)}
			go l.serve(ctx, m.Name, m.Role)
		}
		l.owed[m.Name].to = m
		maps.Copy(l.owed[m.Name].keys, keys)
	}
}

// serve sends records to a member until it is owed none.
func (l *largeRecords) serve(ctx context.Context, name string, role Role) {
	for {
		release := l.awaitTurn(role)
		addr, keys := l.take(name)
		if len(keys) == 0 || ctx.Err() != nil {
			release()
			return
		}
		slow := time.AfterFunc(slowStream, release)
		l.send(ctx, name, addr, l.encode(keys))
		slow.Stop()
		release()
	}
}

// awaitTurn waits until a member may be sent to, which a director always may. release can be called more than once.
func (l *largeRecords) awaitTurn(role Role) (release func()) {
	if role != RealServer {
		return func() {}
	}
	l.turns <- struct{}{}
	return sync.OnceFunc(func() { <-l.turns })
}

// take returns the keys that a member is owed. If there are none, its sender must end.
func (l *largeRecords) take(name string) (netip.AddrPort, []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.owed[name]
	keys := slices.Sorted(maps.Keys(d.keys))
	clear(d.keys)
	if len(keys) == 0 {
		delete(l.owed, name)
	}
	return d.to.Address, keys
}
