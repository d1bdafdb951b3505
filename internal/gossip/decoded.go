package gossip

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
)

// Decoded caches decoded records of one key, so that each record is decoded only when it
// changes. The zero value is ready to use. Returned values are shared and must not be modified.
type Decoded[T any] struct {
	mu     sync.Mutex // guards what follows
	by     map[string]decoded[T]
	pruned time.Time
}

// pruneInterval is the age at which a [Decoded] discards its entries when it adds a node, so that forgotten nodes do not accumulate.
const pruneInterval = 10 * time.Minute

type decoded[T any] struct {
	version cluster.Version
	value   T
	ok      bool
}

// Get decodes the JSON of a record; ok is false if it is invalid.
func (d *Decoded[T]) Get(r *cluster.Record) (value T, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	x, known := d.by[r.Node]
	if known && x.version == r.Version {
		return x.value, x.ok
	}
	x = decoded[T]{version: r.Version}
	x.ok = json.Unmarshal(r.Value, &x.value) == nil
	if !known && time.Since(d.pruned) >= pruneInterval {
		d.by, d.pruned = make(map[string]decoded[T]), time.Now()
	}
	d.by[r.Node] = x
	return x.value, x.ok
}

// Keep removes the records of nodes for which in returns false.
func (d *Decoded[T]) Keep(in func(node string) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for node := range d.by {
		if !in(node) {
			delete(d.by, node)
		}
	}
}
