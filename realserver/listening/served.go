package listening

import "slices"

// Served reports whether one of the listeners receives the packets of s.
func (s Service) Served(listeners []Listener) bool {
	return slices.ContainsFunc(listeners, func(l Listener) bool { return l.takes(s) })
}
