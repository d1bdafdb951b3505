package cluster

import (
	"encoding/binary"
	"errors"
	"time"
)

// Another node removes the records of a node that is gone with tombstones. If the node returns, it
// publishes its records again with later versions; see [Node.reclaimLocked].

const (
	// forgottenKey is a tombstone that applies to all earlier records of its node.
	forgottenKey = "_forgotten"
	// unseenVersions is added to the last known version of a node, because others may have received later ones.
	unseenVersions = 1 << 20
	// forgetLife is how long the tombstones of a forgotten node are replicated. Nodes then reject its records for [forgottenFor].
	forgetLife = 10 * time.Minute
)

// ErrAlive means that a node cannot be forgotten, because it is running.
var ErrAlive = errors.New("the node is alive")

// Retract removes one record of a node that is not alive, on all nodes.
func (n *Node) Retract(name, key string) error {
	return n.overrideRecords(name, tombstoneLife, func(tombstone entry) { n.overrideLocked(recordID{name, key}, tombstone) })
}

// Forget removes a node that is not alive from the members of all nodes, with its records.
func (n *Node) Forget(name string) error {
	return n.overrideRecords(name, forgetLife, func(tombstone entry) {
		start := tombstone.version.Epoch
		if m := n.members[name]; m != nil {
			start = m.Start
		}
		n.overrideLocked(recordID{name, leavingKey}, entry{version: tombstone.version, value: binary.BigEndian.AppendUint64(nil, start)})
		n.overrideLocked(recordID{name, forgottenKey}, tombstone)
		n.countLocked()
	})
}

// overrideRecords calls change with mu held, and with a tombstone that is later than all records of a node.
func (n *Node) overrideRecords(name string, life time.Duration, change func(tombstone entry)) error {
	defer n.onMembers.notify()
	defer n.onRecords.notify()
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[name]
	if name == n.opt.Name || m != nil && m.State == Alive {
		return ErrAlive
	}
	tombstone := entry{removed: true, expires: n.opt.now().Add(life).Unix()}
	if m != nil {
		tombstone.version.Epoch = m.Start
	}
	for id, e := range n.records.m {
		if id.node == name && e.version.compare(tombstone.version) > 0 {
			tombstone.version = e.version
		}
	}
	tombstone.version.Counter += unseenVersions
	change(tombstone)
	return nil
}

// overrideLocked sets a record of another node, and distributes it.
func (n *Node) overrideLocked(id recordID, e entry) {
	now := n.opt.now()
	if fresh, _ := n.records.merge(id, e, now); fresh { // only a new record can exceed the limits, and then there is nothing to remove
		n.recordSeenLocked(id, now)
		n.distributeLocked(id)
	}
}

// applyForgottenLocked removes a node that has been forgotten and has not returned since, and reports whether that changes anything.
func (n *Node) applyForgottenLocked(name string) (changed bool) {
	tombstone, forgotten := n.records.m[recordID{name, forgottenKey}]
	m := n.members[name]
	if !forgotten || m != nil && (m.State == Alive || m.Start > tombstone.version.Epoch) {
		return false
	}
	if m == nil && n.records.count[name] == 1 { // saves a search for each tombstone when this node joins
		return false
	}
	returned := false
	for id, e := range n.records.m {
		switch {
		case id.node != name:
		case e.version.compare(tombstone.version) > 0:
			returned = true
		case id.key != leavingKey && e.compare(tombstone) < 0:
			n.overrideLocked(id, tombstone)
			changed = true
		}
	}
	if returned {
		return changed
	}
	delete(n.members, name)
	n.memberChanges++
	return changed || m != nil
}

// onlyDepartureLocked reports whether nothing but its departure is known of a node, as when its tombstones have expired.
func (n *Node) onlyDepartureLocked(name string) bool {
	_, left := n.records.m[recordID{name, leavingKey}]
	return left && n.members[name] == nil && n.records.count[name] == 1
}

// Removed reports whether a record, or its whole node, has been removed recently.
func (n *Node) Removed(name, key string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e, known := n.records.m[recordID{name, key}]; known {
		return e.removed
	}
	_, expired := n.forgotten[name]
	return expired || n.records.m[recordID{name, forgottenKey}].removed
}

// Absence returns for how long a node has not been alive; 0 if it is alive or unknown. Nodes share this time, so it survives a restart.
func (n *Node) Absence(name string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if since, gone := n.gone[name]; gone {
		return n.opt.now().Sub(since)
	}
	return 0
}
