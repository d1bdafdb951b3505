package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/memberlist"
)

const (
	maxSends   = 64   // concurrent reliable messages to real servers, and to other members
	maxSenders = 4096 // senders with replay protection
)

// NodeMeta returns the metadata of this node. memberlist panics if it exceeds limit.
func (g gossip) NodeMeta(limit int) []byte {
	n := g.n
	n.mu.Lock()
	m := nodeMeta{n.opt.Role, n.start, n.opt.Version, n.opt.Meta}
	n.mu.Unlock()
	b := m.encode()
	if len(b) > limit {
		return nil // cannot happen: check limits the parts
	}
	return b
}

// GetBroadcasts returns messages that memberlist can add to a packet.
func (g gossip) GetBroadcasts(overhead, limit int) [][]byte {
	return g.n.gossiped.GetBroadcasts(overhead, limit)
}

// NotifyMsg processes a message. It must not block, and copies the data that it keeps.
func (g gossip) NotifyMsg(b []byte) {
	n := g.n
	if len(b) > 0 && msgType(b[0]) == msgRecords {
		n.metrics.messages.WithLabelValues("in", msgRecords.String(), "").Inc()
		n.mergeState(b[1:], true)
		return
	}
	e, err := decodeEnvelope(b)
	if err != nil {
		n.metrics.drop("", dropMalformed, 1)
		return
	}
	kind := kindLabel(e.kind)
	if e.to != n.opt.Name {
		n.metrics.drop(kind, dropMisdirect, 1)
		return
	}
	if !n.fresh(&e) {
		n.metrics.drop(kind, dropReplayed, 1)
		return
	}
	n.metrics.countMessage(&n.metrics.datagramsIn, &e)
	switch e.typ {
	case msgDatagram, msgReliable:
		h := n.handlers[e.kind]
		if h == nil {
			n.metrics.drop(kind, dropNoHandler, 1)
			return
		}
		if d := h.queue.push(message{e.from, bytes.Clone(e.payload)}); len(d) > 0 {
			n.metrics.drop(kind, dropQueueFull, len(d))
		}
	case msgRequest:
		n.requested(&e)
	case msgReply:
		n.replied(&e)
	}
}

// fresh reports whether a message has not been received before.
func (n *Node) fresh(e *envelope) bool {
	now := n.opt.now()
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.senders[e.from]
	if s == nil {
		if len(n.senders) >= maxSenders {
			n.dropSenderLocked()
		}
		s = &sender{}
		n.senders[e.from] = s
	}
	known := uint64(0)
	if m := n.members[e.from]; m != nil && m.State == Alive {
		known = m.Start
	} else if m != nil { // no running process has that name, and gossip takes a few rounds to admit the next one
		known = e.epoch
	}
	return s.take(e, known, now)
}

// dropSenderLocked removes the state of one sender to make room. Among a few random senders, it selects the one last seen longest ago,
// preferably one that is not a live member.
func (n *Node) dropSenderLocked() {
	victim, looked := "", 0
	for name, s := range n.senders {
		if m := n.members[name]; m == nil || m.State != Alive {
			victim = name
			break
		}
		if victim == "" || s.last.Before(n.senders[victim].last) {
			victim = name
		}
		if looked++; looked == 16 {
			break
		}
	}
	delete(n.senders, victim)
}

func (n *Node) envelope(typ msgType, to string, kind byte, payload []byte) *envelope {
	n.mu.Lock()
	epoch := n.epoch
	n.mu.Unlock()
	return &envelope{typ: typ, epoch: epoch, count: n.count.Add(1), kind: kind, from: n.opt.Name, to: to, payload: payload}
}

// Send sends an encrypted datagram to a node. It may be lost or reordered, but the handler never receives it twice. addr is the configured
// address of the node, which takes precedence over the one known by gossip; with the zero value, the address of the member is used.
// MaxDatagram limits the size. Send does not wait for the network.
func (n *Node) Send(to string, addr netip.AddrPort, kind byte, payload []byte) error {
	if n.ml.Load() == nil {
		return ErrNotRunning
	}
	if !ValidName(to) {
		return fmt.Errorf("failed to send to %q: name must be %s", to, NameRule)
	}
	if err := n.muted(); err != nil {
		return err
	}
	if !addr.IsValid() {
		m, ok := n.Member(to)
		if !ok {
			return fmt.Errorf("failed to send to %q: %w", to, ErrUnknownMember)
		}
		addr = m.Address
	}
	e := n.envelope(msgDatagram, to, kind, payload)
	if e.size() > MaxDatagram {
		return fmt.Errorf("failed to send to %q: message has %d bytes, which exceeds the limit of %d", to, len(payload), MaxDatagram-e.size()+len(payload))
	}
	n.metrics.countMessage(&n.metrics.datagramsOut, e)
	if _, err := n.transport.WriteToAddress(n.format.seal(e), memberlist.Address{Addr: addr.String(), Name: to}); err != nil {
		return fmt.Errorf("failed to send to %q at %s: %w", to, addr, err)
	}
	return nil
}

// SendReliable sends a message over a stream of its own, and returns once the message has been written. This does not guarantee that it was
// processed; use Request for that. Both ctx and Timing.StreamTimeout limit the duration.
func (n *Node) SendReliable(ctx context.Context, to string, kind byte, payload []byte) error {
	m, ok := n.Member(to)
	if !ok {
		return fmt.Errorf("failed to send to %q: %w", to, ErrUnknownMember)
	}
	return n.stream(ctx, msgReliable, to, m.Address, kind, payload, len(payload))
}

// stream sends an envelope; size is the part of the payload to which MaxMessage applies.
func (n *Node) stream(ctx context.Context, typ msgType, to string, addr netip.AddrPort, kind byte, payload []byte, size int) error {
	if size > MaxMessage {
		return fmt.Errorf("failed to send to %q: message has %d bytes, which exceeds the limit of %d", to, size, MaxMessage)
	}
	if err := n.muted(); err != nil {
		return err
	}
	e := n.envelope(typ, to, kind, payload)
	release, err := n.awaitStream(ctx, to)
	if err == nil {
		err = n.streamBytes(ctx, to, addr, e.encode(), release)
	}
	if err != nil {
		return fmt.Errorf("failed to send to %q at %s: %w", to, addr, err)
	}
	n.metrics.countMessage(&n.metrics.datagramsOut, e)
	return nil
}

// awaitStream waits until a stream to a member may be opened. Real servers have their own limit: many can be dead, and directors must not
// wait for them.
func (n *Node) awaitStream(ctx context.Context, to string) (release func(), err error) {
	if n.ml.Load() == nil {
		return nil, ErrNotRunning
	}
	limit := n.streams
	if m, ok := n.Member(to); !ok || m.Role == RealServer {
		limit = n.serverStreams
	}
	select {
	case limit <- struct{}{}:
		return func() { <-limit }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-n.running.Done():
		return nil, ErrNotRunning
	}
}

// streamBytes sends a "reliable user message" of memberlist. memberlist does not support contexts: if ctx ends first, the send continues in
// the background until the deadline of its connection. It calls ended afterwards.
func (n *Node) streamBytes(ctx context.Context, to string, addr netip.AddrPort, b []byte, ended func()) error {
	ml := n.ml.Load()
	if ml == nil {
		ended()
		return ErrNotRunning
	}
	sent := make(chan error, 1)
	go func() {
		defer ended()
		sent <- ml.SendReliable(&memberlist.Node{Name: to, Addr: addr.Addr().AsSlice(), Port: addr.Port()}, b)
	}()
	select {
	case err := <-sent:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-n.running.Done():
		return ErrNotRunning
	}
}

// LocalState returns the full state, which memberlist exchanges with another member.
func (g gossip) LocalState(bool) []byte {
	n := g.n
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.encodeStateLocked()
}

// MergeRemoteState merges the full state of the other member.
func (g gossip) MergeRemoteState(b []byte, _ bool) { g.n.mergeState(b, false) }

// Publish sets a record of this node, which is replicated to all members. The value is copied. Publishing an unchanged value has no effect.
func (n *Node) Publish(key string, value []byte) error {
	switch {
	case !validKey(key) || key[0] == '_':
		return fmt.Errorf("failed to publish %q: key must be %s, and must not start with _", key, keyRule)
	case len(value) > MaxValue:
		return fmt.Errorf("failed to publish %q: value has %d bytes, which exceeds the limit of %d", key, len(value), MaxValue)
	}
	n.mu.Lock()
	old, ok := n.records.m[recordID{n.opt.Name, key}]
	if ok && !old.removed && old.version.Epoch == n.epoch && bytes.Equal(old.value, value) {
		n.mu.Unlock()
		return nil
	}
	err := n.setLocked(key, entry{value: value})
	n.mu.Unlock()
	if errors.Is(err, errFull) {
		return fmt.Errorf("failed to publish %q: %w (the limits are %d per node and %d bytes in total)", key, err, MaxRecords, maxRecordBytes)
	}
	n.onRecords.notifyOf(func(k string) bool { return k == key })
	return err
}

// Unpublish removes a record of this node, if it exists.
func (n *Node) Unpublish(key string) {
	n.mu.Lock()
	old, ok := n.records.m[recordID{n.opt.Name, key}]
	if ok = ok && !old.removed; ok {
		_ = n.setLocked(key, n.tombstone()) // it always fits, because it is smaller
	}
	n.mu.Unlock()
	if ok {
		n.onRecords.notifyOf(func(k string) bool { return k == key })
	}
}

func (n *Node) tombstone() entry {
	return entry{removed: true, expires: n.opt.now().Add(tombstoneLife).Unix()}
}

// Records returns the records of all nodes, including this one, sorted by node and key. If keys are given, it only returns records with one
// of them. The records of a node that failed or left remain until the node is forgotten.
func (n *Node) Records(keys ...string) []Record {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(keys) == 0 {
		return n.recordsLocked(slices.Collect(maps.Keys(n.records.nodes)))
	}
	return n.recordsLocked(keys)
}

// RecordsWithPrefix is like [Node.Records], for the keys that start with a prefix.
func (n *Node) RecordsWithPrefix(prefix string) []Record {
	n.mu.Lock()
	defer n.mu.Unlock()
	var keys []string
	for key := range n.records.nodes {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	return n.recordsLocked(keys)
}

func (n *Node) recordsLocked(keys []string) (out []Record) {
	for i, key := range keys {
		if strings.HasPrefix(key, "_") || slices.Contains(keys[:i], key) {
			continue
		}
		nodes := n.records.nodes[key]
		for j, node := range nodes {
			if e := n.records.m[recordID{node, key}]; !e.removed {
				r := Record{Node: node, Key: key, Value: e.value, Version: e.version, State: n.stateLocked(node, e.version)}
				out = append(slices.Grow(out, len(nodes)-j), r)
			}
		}
	}
	if len(keys) > 1 {
		slices.SortFunc(out, func(a, b Record) int { return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.Key, b.Key)) })
	}
	return out
}

// Revision returns a number that increases whenever the members or the records change. Read it before them, to validate what is derived
// from them later.
func (n *Node) Revision() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.memberChanges + n.records.changes
}

// Record returns one of [Node.Records], in constant time.
func (n *Node) Record(name, key string) (Record, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e, ok := n.records.m[recordID{name, key}]
	if !ok || e.removed || key[0] == '_' {
		return Record{}, false
	}
	return Record{Node: name, Key: key, Value: e.value, Version: e.version, State: n.stateLocked(name, e.version)}, true
}

// stateLocked returns the state of the process that has published a version of a record. The members may lack its node, or still have
// an earlier process with that name.
func (n *Node) stateLocked(name string, v Version) State {
	m := n.members[name]
	switch {
	case m != nil && m.State != Left:
		return m.State
	case name == n.opt.Name:
		return Alive // before Run
	}
	if left, ok := n.records.m[recordID{name, leavingKey}]; ok && !left.removed && left.version.Epoch >= v.Epoch {
		return Left
	}
	return Failed
}

// WatchRecords returns a channel of capacity one that receives a value initially, and each time the result of Records for the same keys may
// have changed. The function stops the notifications. Pass keys where possible: in a large cluster, most records are irrelevant to a given
// watcher.
func (n *Node) WatchRecords(keys ...string) (<-chan struct{}, func()) {
	return n.onRecords.add(keys...)
}
