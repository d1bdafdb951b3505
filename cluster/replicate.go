package cluster

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/drover-lb/drover/internal/wakeup"
)

const maxForwarded = 64 // records of one exchange that are forwarded

// broadcast is a record that is being gossiped. A newer one with the same name replaces it.
type broadcast struct {
	name string
	msg  []byte
}

var _ memberlist.NamedBroadcast = broadcast{}

func (b broadcast) Name() string    { return b.name }
func (b broadcast) Message() []byte { return b.msg }
func (b broadcast) Finished()       {}
func (b broadcast) Invalidates(o memberlist.Broadcast) bool {
	other, ok := o.(broadcast)
	return ok && other.name == b.name
}

// setLocked assigns the next version to an own record and distributes it.
func (n *Node) setLocked(key string, e entry) error {
	id := recordID{n.opt.Name, key}
	e.version = Version{n.epoch, n.counter + 1}
	if _, err := n.records.merge(id, e, n.opt.now()); err != nil {
		return err
	}
	n.counter++
	n.distributeLocked(id)
	return nil
}

// distributeLocked sends a record to other nodes.
func (n *Node) distributeLocked(id recordID) {
	if id.node == n.opt.Name && n.mutedLocked() != nil {
		return
	}
	e := n.records.m[id]
	if len(e.value) < smallRecord {
		if msg := n.encodeRecordsLocked([]recordID{id}); len(msg) <= smallRecord {
			gossips := n.gossipsLocked(id)
			if gossips {
				n.gossiped.QueueBroadcast(broadcast{id.node + " " + id.key, msg})
			}
			if id.node == n.opt.Name {
				d := &announcement{set: time.Now()}
				if gossips && n.alive.Load() > manyMembers {
					d.step = 1 // a few members receive datagrams immediately
				}
				n.announcements[id.key] = d
				wakeup.Signal(n.announceWake)
			}
			return
		}
	}
	if id.node == n.opt.Name {
		delete(n.announcements, id.key)
		n.dirty[id.key] = true
		wakeup.Signal(n.large)
	}
}

func (n *Node) encodeRecordsLocked(ids []recordID) []byte {
	b := []byte{byte(msgRecords), stateFormat}
	for _, id := range ids {
		b = appendRecord(b, id, n.records.m[id])
	}
	return b
}

// encodeStateLocked encodes the full state.
func (n *Node) encodeStateLocked() []byte {
	now := n.opt.now()
	muted := n.mutedLocked() != nil
	b := append(make([]byte, 0, n.records.bytes), stateFormat) // a record costs more than its encoding
	for name, s := range n.senders {
		if _, gone := n.gone[name]; !gone && s.epoch != 0 {
			b = appendNode(b, nodeInfo{name: name, epoch: s.epoch})
		}
	}
	for name, since := range n.gone {
		i := nodeInfo{name: name, away: max(now.Sub(since), time.Second)}
		if s := n.senders[name]; s != nil {
			i.epoch = s.epoch
		}
		b = appendNode(b, i)
	}
	for _, id := range n.records.ids() {
		if id.node == n.opt.Name && muted {
			continue
		}
		b = appendRecord(b, id, n.records.m[id])
	}
	return b
}

// mergeState merges a part of the state that another node sent, and forwards the changes.
func (n *Node) mergeState(b []byte, gossiped bool) {
	items, err := decodeState(b)
	if err != nil {
		n.metrics.drop("", dropMalformed, 1)
		return
	}
	now := n.opt.now()
	full, forwarded := 0, 0
	var changed []string // keys
	var classified bool
	n.mu.Lock()
	n.claim.exchanged = true
	for _, it := range items {
		if it.node != nil {
			n.mergeNodeLocked(it.node, now)
			continue
		}
		if n.fromCloneLocked(it.id.node, it.entry.version) {
			continue
		}
		if it.id.node == n.opt.Name {
			if n.reclaimLocked(it.id, it.entry, now) {
				changed = append(changed, it.id.key)
			}
			continue
		}
		if f, ok := n.forgotten[it.id.node]; ok && it.entry.version.Epoch <= f.epoch {
			continue
		}
		fresh, err := n.records.merge(it.id, it.entry, now)
		if err != nil {
			full++
		}
		if !fresh {
			continue
		}
		if !slices.Contains(changed, it.id.key) {
			changed = append(changed, it.id.key)
		}
		classified = n.recordSeenLocked(it.id, now) || classified
		if forwarded < maxForwarded {
			forwarded++
			n.distributeLocked(it.id)
		}
	}
	n.metrics.records.Set(float64(len(n.records.m)))
	if classified {
		n.countLocked()
	}
	n.mu.Unlock()
	if full > 0 {
		n.metrics.drop("", dropFull, full)
	}
	switch {
	case classified: // Record.State depends on the member
		n.onRecords.notify()
		n.onMembers.notify()
	case len(changed) > 0:
		n.onRecords.notifyOf(func(key string) bool { return slices.Contains(changed, key) })
	}
}

// recordSeenLocked processes a new record of a node that may not be alive. It returns whether the record determines if the node has left or
// failed.
func (n *Node) recordSeenLocked(id recordID, now time.Time) bool {
	m := n.members[id.node]
	if m != nil && m.State == Alive {
		return false
	}
	if _, ok := n.gone[id.node]; !ok {
		n.gone[id.node] = now
	}
	if id.key == forgottenKey {
		n.applyForgottenLocked(id.node)
	} else if id.key == leavingKey && m != nil {
		n.classifyLocked(m)
	}
	return id.key == forgottenKey || id.key == leavingKey
}

func (n *Node) mergeNodeLocked(i *nodeInfo, now time.Time) {
	if i.name == n.opt.Name {
		n.raiseLocked(i.epoch)
		return
	}
	if m := n.members[i.name]; i.away > 0 && (m == nil || m.State != Alive) {
		if since, ok := n.gone[i.name]; ok && now.Add(-i.away).Before(since) {
			n.gone[i.name] = now.Add(-i.away)
		}
	}
}

// raiseLocked selects an epoch above the one that other nodes remember for this node. It is needed if the clock of this node has gone back:
// the others would otherwise ignore its messages.
func (n *Node) raiseLocked(seen uint64) {
	if seen <= n.epoch || seen == 1<<64-1 || n.mutedLocked() != nil {
		return
	}
	n.epoch = seen + 1
	for id, e := range n.records.m {
		if id.node == n.opt.Name {
			n.counter++
			e.version = Version{n.epoch, n.counter}
			n.records.m[id] = e
			n.records.changes++
			n.distributeLocked(id)
		}
	}
}

// reclaimLocked processes a record of this node that another node has sent. This node is authoritative for its own records, so it removes
// records from before its restart that it no longer has.
func (n *Node) reclaimLocked(id recordID, e entry, now time.Time) bool {
	if id.key == forgottenKey { // renewing it would remove the records of this process
		return false
	}
	own, ok := n.records.m[id]
	if ok && e.compare(own) <= 0 || n.mutedLocked() != nil || e.removed && e.expires <= now.Unix() {
		return false
	}
	n.raiseLocked(e.version.Epoch)
	n.counter = max(n.counter, e.version.Counter)
	if own, ok = n.records.m[id]; ok {
		if e.compare(own) > 0 {
			_ = n.setLocked(id.key, entry{removed: own.removed, expires: own.expires, value: own.value})
		}
		return false
	}
	if e.removed {
		_, err := n.records.merge(id, e, now)
		return err == nil
	}
	return n.setLocked(id.key, n.tombstone()) == nil
}

// sendLarge passes the own records that do not fit into a packet to the senders of the live members, until ctx ends.
func (n *Node) sendLarge(ctx context.Context) {
	senders := newLargeRecords(n.ownRecordsEncoder(), n.sendRecords)
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.large:
		}
		n.mu.Lock()
		keys := n.dirty
		n.dirty = make(map[string]bool)
		n.mu.Unlock()
		senders.add(ctx, keys, slices.DeleteFunc(n.Members(), func(m Member) bool { return m.State != Alive || m.Name == n.opt.Name }))
	}
}

// ownRecordsEncoder returns a function that encodes own records. Most members need the same message, so it reuses the last one.
func (n *Node) ownRecordsEncoder() func(keys []string) []byte {
	var last struct { // guarded by n.mu
		keys    []string
		changes uint64
		msg     []byte
	}
	return func(keys []string) []byte {
		n.mu.Lock()
		defer n.mu.Unlock()
		if last.changes != n.records.changes || !slices.Equal(last.keys, keys) {
			var ids []recordID
			for _, key := range keys {
				ids = append(ids, recordID{n.opt.Name, key})
			}
			last.keys, last.changes, last.msg = keys, n.records.changes, n.encodeRecordsLocked(ids)
		}
		return last.msg
	}
}

func (n *Node) sendRecords(ctx context.Context, to string, addr netip.AddrPort, msg []byte) {
	if err := n.streamBytes(ctx, to, addr, msg, func() {}); err != nil {
		n.log.Debug("failed to send records", "to", to, "err", err)
		return
	}
	n.metrics.messages.WithLabelValues("out", msgRecords.String(), "").Inc()
}
