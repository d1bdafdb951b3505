package cluster

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Limits of records.
const (
	MaxKey   = 128      // bytes of a record's key
	MaxValue = 64 << 10 // bytes of a record's value
	// MaxRecords limits the records of one node, including those removed within TombstoneLife.
	MaxRecords = 128

	maxRecordBytes = 12 << 20       // for all nodes; memberlist's state exchange fails above 20 MiB
	tombstoneLife  = 24 * time.Hour // how long a removal is replicated

	// smallRecord is the largest encoded record that is gossiped; larger ones are sent to every member over a stream. A
	// gossip packet of memberlist has 1,400 bytes, including up to 300 for label and encryption.
	smallRecord = 1000

	leavingKey = "_leaving" // value: Member.Start (8 bytes) of the node that leaves
)

// Version orders the states of a record: first by the epoch of its node's start, then by the counter within it.
type Version struct{ Epoch, Counter uint64 }

func (v Version) compare(o Version) int {
	return cmp.Or(cmp.Compare(v.Epoch, o.Epoch), cmp.Compare(v.Counter, o.Counter))
}

// Record is a value that a node has published under a key.
type Record struct {
	Node    string
	Key     string
	Value   []byte // must not be modified
	Version Version
	State   State // state of the node, as seen by this one
}

type recordID struct{ node, key string }

// entry is a state of a record. A removed record has an expiry instead of a value.
type entry struct {
	version Version
	removed bool
	expires int64 // Unix time in seconds
	value   []byte
}

// compare defines a total order, so that all nodes choose the same one of two states.
func (e entry) compare(o entry) int {
	removed := func(e entry) int {
		if e.removed {
			return 1
		}
		return 0
	}
	return cmp.Or(e.version.compare(o.version), cmp.Compare(removed(e), removed(o)),
		cmp.Compare(e.expires, o.expires), bytes.Compare(e.value, o.value))
}

// recordSet is the replicated state. Its merge is commutative, associative and idempotent as long as no limit is reached.
type recordSet struct {
	m       map[recordID]entry
	count   map[string]int      // records of a node
	nodes   map[string][]string // by key: the nodes that have such a record, sorted
	bytes   int
	changes uint64 // of m
}

var errFull = errors.New("record limit reached")

func newRecordSet() *recordSet {
	return &recordSet{m: make(map[recordID]entry), count: make(map[string]int), nodes: make(map[string][]string)}
}

func (s *recordSet) cost(id recordID, e entry) int {
	return len(id.node) + len(id.key) + len(e.value) + 64
}

// merge stores a copy of a state if it is newer than the existing one, and reports whether it did.
func (s *recordSet) merge(id recordID, e entry, now time.Time) (bool, error) {
	if e.removed && e.expires <= now.Unix() {
		return false, nil
	}
	old, ok := s.m[id]
	if ok && e.compare(old) <= 0 {
		return false, nil
	}
	grow := s.cost(id, e)
	if ok {
		grow -= s.cost(id, old)
	} else if s.count[id.node] >= MaxRecords {
		return false, errFull
	}
	if grow > 0 && s.bytes+grow > maxRecordBytes {
		return false, errFull
	}
	if !ok {
		s.count[id.node]++
		at, _ := slices.BinarySearch(s.nodes[id.key], id.node)
		s.nodes[id.key] = slices.Insert(s.nodes[id.key], at, id.node)
	}
	e.value = bytes.Clone(e.value)
	s.changes++
	s.m[id] = e
	s.bytes += grow
	return true, nil
}

func (s *recordSet) delete(id recordID) {
	e, ok := s.m[id]
	if !ok {
		return
	}
	delete(s.m, id)
	s.changes++
	s.bytes -= s.cost(id, e)
	s.nodes[id.key] = slices.DeleteFunc(s.nodes[id.key], func(node string) bool { return node == id.node })
	if len(s.nodes[id.key]) == 0 {
		delete(s.nodes, id.key)
	}
	if s.count[id.node]--; s.count[id.node] == 0 {
		delete(s.count, id.node)
	}
}

// expire deletes tombstones that have expired.
func (s *recordSet) expire(now time.Time) {
	for id, e := range s.m {
		if e.removed && e.expires <= now.Unix() {
			s.delete(id)
		}
	}
}

// forget deletes all records of a node and returns its highest epoch.
func (s *recordSet) forget(node string) (epoch uint64) {
	for id, e := range s.m {
		if id.node == node {
			epoch = max(epoch, e.version.Epoch)
			s.delete(id)
		}
	}
	return epoch
}

func (s *recordSet) ids() []recordID {
	ids := slices.AppendSeq(make([]recordID, 0, len(s.m)), maps.Keys(s.m))
	slices.SortFunc(ids, func(a, b recordID) int { return cmp.Or(strings.Compare(a.node, b.node), strings.Compare(a.key, b.key)) })
	return ids
}

// The encoding consists of a format byte and items up to the end:
//
//	1 | length 1, node | epoch 8 | seconds 4                          a node, and how long it has not been alive
//	2 | length 1, node | length 1, key | epoch 8 | counter 8 | length 4, value
//	3 | length 1, node | length 1, key | epoch 8 | counter 8 | expiry 8   a removed record
const (
	stateFormat = 1

	itemNode    = 1
	itemRecord  = 2
	itemRemoved = 3
)

// nodeInfo is what nodes exchange about other nodes in addition to records.
type nodeInfo struct {
	name  string
	epoch uint64        // the highest epoch in its messages, 0 if none
	away  time.Duration // how long it has not been alive, in whole seconds; 0 if it is
}

type item struct {
	node  *nodeInfo // or:
	id    recordID
	entry entry
}

func appendName(b []byte, s string) []byte { return append(append(b, byte(len(s))), s...) }

func appendNode(b []byte, n nodeInfo) []byte {
	b = appendName(append(b, itemNode), n.name)
	b = binary.BigEndian.AppendUint64(b, n.epoch)
	return binary.BigEndian.AppendUint32(b, uint32(min(n.away/time.Second, 1<<32-1)))
}

func appendRecord(b []byte, id recordID, e entry) []byte {
	tag := byte(itemRecord)
	if e.removed {
		tag = itemRemoved
	}
	b = appendName(appendName(append(b, tag), id.node), id.key)
	b = binary.BigEndian.AppendUint64(b, e.version.Epoch)
	b = binary.BigEndian.AppendUint64(b, e.version.Counter)
	if e.removed {
		return binary.BigEndian.AppendUint64(b, uint64(e.expires))
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.value)))
	return append(b, e.value...)
}

// decodeState decodes a part of the replicated state, completely or not at all. Values refer to b.
func decodeState(b []byte) (items []item, err error) {
	r := reader{b: b}
	if f := r.byte(); r.err != nil || f != stateFormat {
		return nil, fmt.Errorf("state of unknown format %d", f)
	}
	const typicalItem = 128 // bytes
	items = slices.Grow(items, min(len(b)/typicalItem, MaxRecords))
	for len(r.b) > 0 {
		tag := r.byte()
		name := string(r.take(int(r.byte())))
		if r.err == nil && !ValidName(name) {
			return nil, fmt.Errorf("state of node %q: must be %s", name, NameRule)
		}
		switch tag {
		case itemNode:
			items = append(items, item{node: &nodeInfo{name, r.uint64(), time.Duration(r.uint32()) * time.Second}})
		case itemRecord, itemRemoved:
			id := recordID{name, string(r.take(int(r.byte())))}
			e := entry{version: Version{r.uint64(), r.uint64()}, removed: tag == itemRemoved}
			if e.removed {
				e.expires = int64(r.uint64())
			} else {
				n := r.uint32()
				if n > MaxValue {
					return nil, fmt.Errorf("record %q of %s: value has %d bytes, which exceeds the limit of %d", id.key, id.node, n, MaxValue)
				}
				e.value = r.take(int(n))
			}
			if r.err == nil && !validKey(id.key) {
				return nil, fmt.Errorf("record %q of %s: key must be %s", id.key, id.node, keyRule)
			}
			items = append(items, item{id: id, entry: e})
		default:
			return nil, fmt.Errorf("state with unknown item %d", tag)
		}
		if r.err != nil {
			return nil, r.err
		}
	}
	return items, nil
}

const keyRule = "1 to 128 printable ASCII characters"

func validKey(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return s != "" && len(s) <= MaxKey
}
