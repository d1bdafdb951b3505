package gossip

import (
	"bytes"
	"encoding/json"
	"iter"
	"maps"
	"runtime"
	"slices"
	"sync"
	"weak"

	"github.com/drover-lb/drover/cluster"
)

// Record is the key of a replicated record that contains the JSON of a T. Each value is decoded once, and readers get shallow copies:
// they must not modify its maps, slices and pointers.
type Record[T any] string

// Key returns the key for the methods of [cluster.Node].
func (k Record[T]) Key() string { return string(k) }

// Publish sets the record of n. It shortens a [Director] that is too large.
func (k Record[T]) Publish(n *cluster.Node, v T) error {
	b, err := json.Marshal(&v)
	if d, ok := any(&v).(*Director); ok && len(b) > cluster.MaxValue {
		b, err = json.Marshal(d.Fit())
	}
	if err != nil {
		return err
	}
	return n.Publish(k.Key(), b)
}

// Unpublish removes the record of n.
func (k Record[T]) Unpublish(n *cluster.Node) { n.Unpublish(k.Key()) }

// All yields the valid records that n has at the time of the call, sorted by node. It includes nodes that have failed or left.
// The caller must not modify the [cluster.Record].
func (k Record[T]) All(n *cluster.Node) iter.Seq2[*cluster.Record, *T] {
	c := k.cache(n)
	records := c.list(n, k.Key())
	return func(yield func(*cluster.Record, *T) bool) {
		for i := range records {
			if v, err := c.decode(&records[i]); err == nil && !yield(&records[i], &v) {
				return
			}
		}
	}
}

// Alive yields the names and valid records of the live nodes other than except, sorted by name.
func (k Record[T]) Alive(n *cluster.Node, except ...string) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		c := k.cache(n)
		records := c.list(n, k.Key())
		for i := range records {
			r := &records[i]
			if r.State != cluster.Alive || slices.Contains(except, r.Node) {
				continue
			}
			if v, err := c.decode(r); err == nil && !yield(r.Node, v) {
				return
			}
		}
	}
}

// Of returns the record of one node, or the zero value if that is missing or invalid.
func (k Record[T]) Of(n *cluster.Node, name string) (v T) {
	if r, ok := n.Record(name, k.Key()); ok {
		v, _ = k.Decode(n, &r)
	}
	return v
}

// Raw returns the records without decoding them, for readers that need few of the values, or that count invalid ones.
func (k Record[T]) Raw(n *cluster.Node) []cluster.Record {
	return slices.Clone(k.cache(n).list(n, k.Key()))
}

// Decode returns the value in a result of [Record.Raw].
func (k Record[T]) Decode(n *cluster.Node, r *cluster.Record) (T, error) { return k.cache(n).decode(r) }

// caches has a *recordCache for each cacheKey, as long as its node exists. Simulations run many nodes in one process.
var caches sync.Map

type cacheKey[T any] struct {
	node   weak.Pointer[cluster.Node]
	record Record[T]
}

func (k Record[T]) cache(n *cluster.Node) *recordCache[T] {
	key := cacheKey[T]{weak.Make(n), k}
	c, ok := caches.Load(key)
	if !ok {
		c, _ = caches.LoadOrStore(key, &recordCache[T]{byNode: make(map[string]decoded[T])})
		runtime.AddCleanup(n, caches.Delete, any(key))
	}
	out, _ := c.(*recordCache[T]) // the key has the same T
	return out
}

type recordCache[T any] struct {
	mu       sync.Mutex       // guards the following fields
	records  []cluster.Record // at revision; never modified
	revision uint64           // of the node, which has no records at 0
	byNode   map[string]decoded[T]
}

type decoded[T any] struct {
	text  []byte // shared with the node, so that comparing an unchanged record takes constant time
	value T      // zero after an error
	err   error
}

func (c *recordCache[T]) decode(r *cluster.Record) (T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x, known := c.byNode[r.Node]
	if !known || !bytes.Equal(x.text, r.Value) {
		x.text = r.Value
		x.value, x.err = decode[T](r.Value)
		c.byNode[r.Node] = x
	}
	return x.value, x.err
}

// list returns the records with a key. It drops the values of forgotten nodes once there are more values than records.
func (c *recordCache[T]) list(n *cluster.Node, key string) []cluster.Record {
	revision := n.Revision()
	c.mu.Lock()
	defer c.mu.Unlock()
	if revision == c.revision {
		return c.records
	}
	records := n.Records(key)
	c.records, c.revision = records, revision
	if len(c.byNode) > len(records) {
		maps.DeleteFunc(c.byNode, func(name string, _ decoded[T]) bool {
			return !slices.ContainsFunc(records, func(r cluster.Record) bool { return r.Node == name })
		})
	}
	return records
}
