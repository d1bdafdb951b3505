package loss

import (
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Pair is a service of the kernel before and after a change. Either may be nil.
type Pair struct{ Was, Now *spec.Service }

// Changed reports whether the service is added, removed or edited.
func (p Pair) Changed() bool { return p.Was == nil || p.Now == nil || !p.Was.Equal(p.Now) }

// Pairs returns the services of old in their order, and then those that next adds.
func Pairs(old, next *spec.Spec) []Pair {
	out, index := make([]Pair, len(old.Services)), make(map[ipvs.Key]int, len(old.Services))
	for i := range old.Services {
		out[i].Was, index[old.Services[i].Key] = &old.Services[i], i
	}
	for i := range next.Services {
		if at, ok := index[next.Services[i].Key]; ok {
			out[at].Now = &next.Services[i]
		} else {
			out = append(out, Pair{Now: &next.Services[i]})
		}
	}
	return out
}
