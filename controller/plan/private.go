package plan

import (
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// DefaultMark is the default of the first firewall mark for private services.
const DefaultMark = spec.DefaultCheckMark

// Private reports whether k belongs to a private service, which a director uses for its health checks and hides from users. first is the director's
// first mark, or 0 without private services.
func Private(k ipvs.Key, first uint32) bool {
	return first != 0 && k.FWMark >= first && k.FWMark-first < spec.CheckMarks
}

// Split separates a table into its public and private services.
func Split(st State, first uint32) (public, private State) {
	// Services by mark are last in the order of keys.
	i := len(st.Services)
	for i > 0 && st.Services[i-1].FWMark >= first && first != 0 {
		i--
	}
	j := i
	for j < len(st.Services) && Private(st.Services[j].Key, first) {
		j++
	}
	if i == j {
		return st, State{}
	}
	public.Services = append(append(public.Services, st.Services[:i]...), st.Services[j:]...)
	return public, State{Services: st.Services[i:j]}
}
