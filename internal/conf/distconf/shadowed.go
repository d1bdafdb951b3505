package distconf

import "slices"

// ShadowedRoutes returns the indexes of all routes that can never match, because an earlier route matches the same requests first. It
// reads only the conditions of the routes and the protocols of the listeners. All of these routes can be removed at once: a route that
// shadows another one also shadows everything that the other one does.
func (f *File) ShadowedRoutes() (shadowed []int) {
	var reachable routeIndex
	listeners := make([][]int, len(f.Routes))
	for i, left := 0, maxComparisons; i < len(f.Routes) && left > 0; i++ {
		r := &f.Routes[i]
		listeners[i] = f.matchingListeners(r)
		candidates := reachable.candidates(r)
		left -= len(candidates)
		if slices.ContainsFunc(candidates, func(j int) bool { return f.Routes[j].hides(r) && contains(listeners[j], listeners[i]) }) {
			shadowed = append(shadowed, i)
		} else {
			reachable.add(r, i)
		}
	}
	return shadowed
}
