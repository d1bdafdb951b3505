package config

// ShadowedRoutes returns the indexes of all routes that can never match, because an earlier route matches the same requests first. It
// reads only the conditions of the routes and the protocols of the listeners. All of these routes can be removed at once: a route that
// shadows another one also shadows everything that the other one does.
func (f *File) ShadowedRoutes() (shadowed []int) {
	type candidate struct {
		route     *Route
		listeners []int
	}
	var reachable []candidate
	left := maxComparisons
	for i := range f.Routes {
		c := candidate{&f.Routes[i], f.matchingListeners(&f.Routes[i])}
		hidden := false
		for j := 0; j < len(reachable) && left > 0 && !hidden; j++ {
			left--
			hidden = reachable[j].route.hides(c.route) && contains(reachable[j].listeners, c.listeners)
		}
		if hidden {
			shadowed = append(shadowed, i)
		} else {
			reachable = append(reachable, c)
		}
	}
	return shadowed
}
