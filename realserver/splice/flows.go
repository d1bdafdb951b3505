package splice

import "time"

const (
	// linger is how long an entry stays after its end, for late segments.
	linger = 5 * time.Second
	// decisionLimit is how long an entry waits for the distributor to commit; on the server's host, twice as long.
	decisionLimit = 10 * time.Second
	// reportLimit is how long the end of a connection is kept for a distributor or an agent that is not running.
	reportLimit = 5 * time.Minute
)

// flow is a connection that an agent knows. T is the state of its role.
type flow[T any] struct {
	entry // as last read
	role  T
	added time.Time // to this process
	over  time.Time // when it has ended; zero before
}

// flows mirrors a table. A flow can outlive its entry, until its end has been reported.
type flows[T any] struct {
	table   *table
	byID    map[uint64]*flow[T]
	byTuple map[tuple]*flow[T] // both tuples of the flows that have an entry
}

// loadFlows adopts the entries of a table.
func loadFlows[T any](t *table, now time.Time) (flows[T], error) {
	all := flows[T]{table: t, byID: map[uint64]*flow[T]{}, byTuple: map[tuple]*flow[T]{}}
	list, err := t.all()
	for i := range list {
		f := all.index(&list[i], now)
		if f.State == ended {
			f.over = now
		}
	}
	return all, err
}

func (all *flows[T]) index(e *entry, now time.Time) *flow[T] {
	f := &flow[T]{entry: *e, added: now}
	all.byID[f.ID], all.byTuple[f.Client], all.byTuple[f.Upstream] = f, f, f
	return f
}

// add adds an entry, and replaces those with one of its tuples if their connections have ended. It returns nil if that is
// impossible. A prepared entry stays, because e may come from a late offer for an earlier connection.
func (all *flows[T]) add(e *entry, now time.Time) *flow[T] {
	if len(all.byID) >= maxFlows || all.byID[e.ID] != nil {
		return nil
	}
	for _, t := range []tuple{e.Client, e.Upstream} {
		old := all.byTuple[t]
		if old == nil {
			continue
		}
		if all.refresh(old); old.State == prepared || old.State == active && !old.closed() {
			return nil
		}
		all.removeEntry(old)
	}
	if all.table.add(e) != nil {
		return nil
	}
	return all.index(e, now)
}

func (all *flows[T]) hasEntry(f *flow[T]) bool { return all.byTuple[f.Client] == f }

func (all *flows[T]) refresh(f *flow[T]) {
	if all.hasEntry(f) {
		all.table.read(&f.entry)
	}
}

// end marks a flow that has just been refreshed as ended.
func (all *flows[T]) end(f *flow[T], now time.Time) {
	f.over = now
	if f.State == active {
		all.table.end(&f.entry)
	}
}

func (all *flows[T]) removeEntry(f *flow[T]) {
	if all.hasEntry(f) {
		all.table.remove(&f.entry)
		delete(all.byTuple, f.Client)
		delete(all.byTuple, f.Upstream)
	}
	f.State = void
}

func (all *flows[T]) forget(f *flow[T]) {
	all.removeEntry(f)
	delete(all.byID, f.ID)
}

// open reports whether a flow has not ended.
func (all *flows[T]) open() bool {
	for _, f := range all.byID {
		if f.over.IsZero() {
			return true
		}
	}
	return false
}
