package incident

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

const (
	// minWave is how many real servers of a service must fail together to have a common cause. Two suffice if that leaves none.
	minWave = 3
	// minFlood is how many incidents must begin together to be one, with the key floodKey.
	minFlood = 10
	floodKey = "site"
	// maxCauses limits the problems among which a cause is sought, apart from real servers.
	maxCauses = 100
)

// causes has the problems that can explain others, the latest last.
type causes struct {
	servers map[string]*entry // the real server that has failed last, by the key of each of its services and pools
	others  []*entry
}

func (t *Tracker) causes() *causes {
	c := &causes{servers: make(map[string]*entry)}
	byOnset := func(a, b *entry) int { return cmp.Or(a.first.Compare(b.first), cmp.Compare(a.id, b.id)) }
	for _, e := range slices.SortedFunc(maps.Values(t.entries), byOnset) {
		if e.incident != nil && e.present {
			c.add(e)
		}
	}
	return c
}

func (c *causes) add(e *entry) {
	if !e.isServer() {
		c.others = append(c.others[max(0, len(c.others)-maxCauses):], e)
		return
	}
	c.servers[serviceKey(&e.Problem)] = e
	for _, name := range e.services {
		c.servers["service/"+name] = e
	}
}

func (f *finding) isServer() bool { return f.Server != "" && f.Is(ofServers...) }

// keyOf returns the incident for a problem that has just begun: the incident of its latest cause, or a new one.
func (c *causes) keyOf(e *entry, blind bool) string {
	if blind {
		return vacancyKey
	}
	for _, x := range slices.Backward(c.others) {
		if e.first.Sub(x.first) < togetherTime && x.explains(&e.finding) {
			return cmp.Or(c.outageBehind(e), x).incident.key
		}
	}
	if server := c.servers[serviceKey(&e.Problem)]; server != nil && e.Is(ofServices...) {
		return server.incident.key
	}
	return e.key
}

// outageBehind returns the outage of the service or pool for which e is a critical consequence, or nil. An outage that was found before its
// cause has a separate incident, and e would repeat its message in the incident of the cause.
func (c *causes) outageBehind(e *entry) *entry {
	if e.subject != "" || e.Severity != problem.Critical {
		return nil
	}
	for _, x := range c.others {
		if x.isOutage() && serviceKey(&x.Problem) == serviceKey(&e.Problem) {
			return x
		}
	}
	return nil
}

// mergeWaves makes one incident of those that begin together in such numbers that they have a common cause.
func (t *Tracker) mergeWaves(now time.Time) {
	waves := make(map[string][]*incident)
	explained := make(map[string]string) // for a service without servers, the incident of another cause
	for _, in := range t.beginning() {
		if e := in.entries[0]; e.isServer() {
			key := limitKey(serviceKey(&e.Problem))
			waves[key] = append(waves[key], in)
			continue
		}
		for _, e := range in.entries {
			if e.isOutage() {
				explained[limitKey(serviceKey(&e.Problem))] = in.key
			}
		}
	}
	for key, list := range waves {
		least := minWave
		if cause, ok := explained[key]; ok {
			key, least = cause, 1
		} else if slices.ContainsFunc(list, (*incident).hasOutage) {
			least--
		}
		t.merge(list, key, least, now)
	}
	t.merge(t.beginning(), floodKey, minFlood, now)
}

func (e *entry) isOutage() bool { return e.Is(problem.ServiceDown, problem.PoolDown) }

func (in *incident) hasOutage() bool { return slices.ContainsFunc(in.entries, (*entry).isOutage) }

// beginning returns the incidents that are due for their first message.
func (t *Tracker) beginning() (out []*incident) {
	for _, key := range slices.Sorted(maps.Keys(t.incidents)) {
		if in := t.incidents[key]; in.peak == "" && slices.ContainsFunc(in.entries, (*entry).news) {
			out = append(out, in)
		}
	}
	return out
}

// merge moves the problems of some incidents to the one with a key, if there are at least so many, or if they continue its wave. Those that
// continue it cause no message, unless they are more severe.
func (t *Tracker) merge(list []*incident, key string, least int, now time.Time) {
	wave := t.incidents[key]
	continues := wave != nil && wave.peak != "" && now.Sub(wave.joined) <= 2*maxGathering
	if key == floodKey {
		continues = continues && len(list) >= minWave // a single one is probably unrelated
	}
	if len(list) < least && !continues {
		return
	}
	for _, in := range list {
		if in.key == key {
			continue
		}
		delete(t.incidents, in.key)
		for _, e := range in.entries {
			t.move(e, key)
			if continues {
				e.reported = problem.Degraded
			}
		}
		t.incidents[key].joined = now
	}
}
