package health

import (
	"slices"

	"github.com/drover-lb/drover/ipvs"
)

// verdictMaps builds the values of [Service.Servers]. Consecutive services with equal verdicts share one map, as most Services of a
// Kubernetes cluster do. The zero value is ready to use.
type verdictMaps struct {
	next, last []keyedVerdict
	built      map[ipvs.DestKey]Verdict // from last
	members    []member
}

// scratchMembers returns memory for one step of a pool, with arbitrary content.
func (m *verdictMaps) scratchMembers(n int) []member {
	m.members = slices.Grow(m.members[:0], n)[:n]
	return m.members
}

type keyedVerdict struct {
	key     ipvs.DestKey
	verdict Verdict
}

func (m *verdictMaps) add(k ipvs.DestKey, v *Verdict) { m.next = append(m.next, keyedVerdict{k, *v}) }

// finish returns the verdicts that were added since the last call. A map with a server that is down is never shared, because
// [Engine.markProvisional] modifies it.
func (m *verdictMaps) finish() map[ipvs.DestKey]Verdict {
	if m.built != nil && slices.Equal(m.next, m.last) {
		m.next = m.next[:0]
		return m.built
	}
	out, down := make(map[ipvs.DestKey]Verdict, len(m.next)), false
	for i := range m.next {
		out[m.next[i].key] = m.next[i].verdict
		down = down || m.next[i].verdict.State == Down
	}
	if !down {
		m.next, m.last, m.built = m.last, m.next, out
	}
	m.next = m.next[:0]
	return out
}
