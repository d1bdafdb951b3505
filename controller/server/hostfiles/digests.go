package hostfiles

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
)

// comparer finds settings and files that differ between the live directors, although they must be equal. To compare another subject, add
// it to [Sharer.digests]; the verdict needs no change. The zero value is ready to use.
type comparer struct {
	mu    sync.Mutex           // guards since
	since map[string]time.Time // of the current differences, by subject
}

// compare returns the differences in the records of [gossip.DigestsRecord], sorted by subject. A difference lasts from the first call that
// finds it, so it must be called regularly.
func (c *comparer) compare(records iter.Seq2[string, gossip.Digests], now time.Time) (out []api.Difference) {
	copies := make(map[string]map[string][]api.Copy) // by subject and sum
	required := make(map[string]bool)
	for node, digests := range records {
		for subject, d := range digests {
			if copies[subject] == nil {
				copies[subject] = make(map[string][]api.Copy)
			}
			copies[subject][d.Sum] = append(copies[subject][d.Sum], api.Copy{Node: node, Origin: d.Origin})
			required[subject] = required[subject] || !d.Optional
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	since := make(map[string]time.Time)
	for _, subject := range slices.Sorted(maps.Keys(copies)) {
		if len(copies[subject]) == 1 {
			continue
		}
		since[subject] = cmp.Or(c.since[subject], now)
		variants := slices.SortedFunc(maps.Values(copies[subject]), func(a, b []api.Copy) int {
			return cmp.Or(len(b)-len(a), cmp.Compare(a[0].Node, b[0].Node))
		})
		out = append(out, api.Difference{Subject: subject, Variants: variants, Seconds: now.Sub(since[subject]).Seconds(),
			Optional: !required[subject]})
	}
	c.since = since
	return out
}
