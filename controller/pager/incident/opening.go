package incident

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// spreadTime is how long a problem waits for a total outage that would explain it, if a failure seems to be spreading: another incident
// has just begun, or several are about to.
const spreadTime = 16 * time.Second

// open begins the incidents for the problems that have lasted, and that no incident explains.
func (t *tracker) open(v *inventory, blind bool) {
	outages, lesser, explained := t.sortOut(v, blind)
	t.addCauses(explained, v.Time)
	spreading := t.openedRecently(v.Time)
	if len(outages) > 0 && (outages[0].loss.total || !t.postpones(outages, spreading, v.Time)) {
		g := &group{key: outages[0].key, entries: outages}
		if len(outages) > 1 { // this leaves the key of each outage free for its return
			g.key = fmt.Sprintf("%s+%d", g.key, len(outages)-1)
		}
		t.begin(v, g, explained)
	}
	groups := mergeWaves(groupByKey(lesser), func(key string) bool { return t.growingWave(key, v.Time) != nil })
	groups = slices.DeleteFunc(groups, func(g *group) bool {
		wave := t.growingWave(g.key, v.Time)
		continues := wave != nil && g.key != g.entries[0].key
		if continues {
			t.watch(v, wave, g.entries...)
		}
		return continues
	})
	if len(groups) > 0 && !t.postpones(lesser, spreading || len(groups) > 1, v.Time) {
		for _, g := range groups {
			t.begin(v, g, explained)
		}
	}
}

// sortOut returns the problems that need a message, and by each reported or returned one, those that it explains. It adds the others to
// the incidents of their failures.
func (t *tracker) sortOut(v *inventory, blind bool) (outages, lesser []*entry, explained map[*entry][]*entry) {
	known, news := t.partition(v)
	explained = make(map[*entry][]*entry)
	lacksDirector := func(e *entry) bool { return e.has(problem.VIPDown) }
	cutOff := blind && slices.ContainsFunc(slices.Concat(known.unindexed, news), lacksDirector)
	for _, e := range news {
		switch x := known.explanation(e); {
		case x != nil:
			explained[x] = append(explained[x], e)
			continue
		case cutOff && !lacksDirector(e):
			continue
		case e.isOutage():
			outages = append(outages, e)
		case known.incidentOf(e) != nil:
			t.watch(v, known.incidentOf(e), e)
		default:
			lesser = append(lesser, e)
		}
		known.add(e)
	}
	return outages, lesser, explained
}

// postpones reports whether some problems wait, because a failure is spreading and none of them has lasted for spreadTime.
func (t *tracker) postpones(entries []*entry, spreading bool, now time.Time) bool {
	waits := spreading && !slices.ContainsFunc(entries, func(e *entry) bool { return now.Sub(e.first) >= spreadTime })
	t.pending = t.pending || waits
	return waits
}

// partition returns the reported problems, and those that have lasted long enough for a message.
func (t *tracker) partition(v *inventory) (known *reported, news []*entry) {
	known = newReported(v.hosts)
	byOrder := func(a, b *entry) int { return cmp.Or(a.order-b.order, cmp.Compare(a.id, b.id)) }
	for _, e := range slices.SortedFunc(maps.Values(t.entries), byOrder) {
		switch {
		case e.unreported() && e.last.Sub(e.first) > e.delay:
			news = append(news, e)
		case e.unreported():
			t.pending = t.pending || !e.overdue
		case e.incident != nil:
			known.add(e)
		}
	}
	return known, news
}

// openedRecently reports whether an open incident has begun within spreadTime.
func (t *tracker) openedRecently(now time.Time) bool {
	return slices.ContainsFunc(t.ledger.open(), func(in *incident) bool { return now.Sub(in.Opened).Abs() < spreadTime })
}

// begin opens an incident.
func (t *tracker) begin(v *inventory, g *group, explained map[*entry][]*entry) {
	in := &incident{Key: t.ledger.freeKey(g.key, v.Time), Severity: problem.Degraded, Opened: v.Time, Tentative: t.vacant}
	if g.entries[0].isOutage() {
		in.Severity = problem.Critical
	}
	if old := t.ledger.incidents[in.Key]; old != nil {
		in.Replaced, in.Receipts = old.Replaced, old.Receipts
	}
	t.watch(v, in, g.entries...)
	describe(in, g.entries, explained)
	t.ledger.announce(in, v.Time)
}

// watch adds problems to an incident.
func (t *tracker) watch(v *inventory, in *incident, entries ...*entry) {
	poolSizes := make(map[string]int)
	for _, open := range t.ledger.incidents {
		for _, w := range open.Problems {
			object := objectOf(&t.entries[idOf(&w)].Problem)
			poolSizes[object] = max(poolSizes[object], w.PoolSize)
		}
	}
	in.Problems = slices.Clip(in.Problems)
	// If a record is too small for all watches, one of each real server lets a successor add the others.
	entries = slices.Concat(oncePerServer(entries))
	for _, e := range entries {
		in.Problems = append(in.Problems, v.watchOf(&e.finding, poolSizes))
		e.incident, e.wasReported, e.returned = in, true, false
	}
	t.ledger.revise(in, v.Time)
}

// addCauses amends the message of each open outage whose cause has been found since. Nodes look for causes every 10 s.
func (t *tracker) addCauses(explained map[*entry][]*entry, now time.Time) {
	for _, in := range t.ledger.open() {
		if in.Severity != problem.Critical || in.HasCause || in.Message == 0 {
			continue
		}
		var members []*entry
		for _, w := range in.Problems {
			if e := t.entries[idOf(&w)]; e.present {
				members = append(members, e)
			}
		}
		isCause := func(e *entry) bool { return e.IsCause() }
		if slices.ContainsFunc(members, func(e *entry) bool { return slices.ContainsFunc(explained[e], isCause) }) {
			describe(in, members, explained)
			in.Amended = len(in.Delivered) > 0
			t.ledger.announce(in, now)
		}
	}
}
