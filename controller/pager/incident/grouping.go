package incident

import (
	"slices"
	"time"
)

const (
	// minWave is how many real servers of a service must fail together to have a common cause.
	minWave = 3
	// minFlood is how many incidents must begin together to be one, with the key floodKey.
	minFlood = 10
	floodKey = "site"
	// waveGap is the longest pause between the real servers of one wave.
	waveGap = 2 * maxGathering
)

// group is the problems of one new incident.
type group struct {
	key     string
	entries []*entry
}

// groupByKey returns one group for each key of the entries, in their order.
func groupByKey(entries []*entry) (out []*group) {
	byKey := make(map[string]*group)
	for _, e := range entries {
		if byKey[e.key] == nil {
			byKey[e.key] = &group{key: e.key}
			out = append(out, byKey[e.key])
		}
		byKey[e.key].entries = append(byKey[e.key].entries, e)
	}
	return out
}

// mergeWaves makes one group of those that begin in such numbers that they have a common cause. continues reports whether an incident with
// a key is still growing.
func mergeWaves(groups []*group, continues func(key string) bool) (out []*group) {
	waveOf := func(g *group) string {
		if first := g.entries[0]; first.isServer() {
			return objectOf(&first.Problem)
		}
		return ""
	}
	sizes, waves := make(map[string]int), make(map[string]*group)
	for _, g := range groups {
		sizes[waveOf(g)]++
	}
	for _, g := range groups {
		key := waveOf(g)
		if key == "" || (sizes[key] < minWave && !continues(key)) {
			out = append(out, g)
			continue
		}
		if waves[key] == nil {
			waves[key] = &group{key: key}
			out = append(out, waves[key])
		}
		waves[key].entries = append(waves[key].entries, g.entries...)
	}
	if len(out) >= minFlood || (len(out) >= minWave && continues(floodKey)) { // a single one is probably unrelated
		flood := &group{key: floodKey}
		for _, g := range out {
			flood.entries = append(flood.entries, g.entries...)
		}
		return []*group{flood}
	}
	return out
}

// growingWave returns the open incident with a key if a real server or a flood has joined it within waveGap; otherwise nil.
func (t *tracker) growingWave(key string, now time.Time) *incident {
	in := t.ledger.incidents[limitKey(key)]
	if in == nil || !in.IsOpen() {
		return nil
	}
	recent := func(w watch) bool {
		e := t.entries[idOf(&w)]
		return (key == floodKey || e.isServer()) && now.Sub(e.first) <= waveGap
	}
	if slices.ContainsFunc(in.Problems, recent) {
		return in
	}
	return nil
}

// oncePerServer separates the entries that only repeat the failure of a real server for a further service or pool.
func oncePerServer(entries []*entry) (first, further []*entry) {
	seen := make(map[string]bool)
	for _, e := range entries {
		id := e.id
		if e.isServer() {
			id = serverID(&e.Problem)
		}
		if seen[id] {
			further = append(further, e)
		} else {
			first, seen[id] = append(first, e), true
		}
	}
	return first, further
}
