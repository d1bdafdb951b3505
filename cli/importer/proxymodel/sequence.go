package proxymodel

import (
	"cmp"
	"slices"
)

// entry is a route in the order of all listeners that have it.
type entry struct {
	route     route
	action    *Action
	text      string // identifies the route
	listeners []int
	ends      []int // listeners that have no request left after the route
}

// maxMerged limits the time for merging the routes of listeners, in pairs of routes.
const maxMerged = 4_000_000

// sequence returns the routes of all listeners, those for connections first. Listeners share a route if their order allows it.
func sequence(listeners []*Listener, rules []Rules) []entry {
	order := make([]int, len(listeners))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(len(rules[a]), len(rules[b])) })
	var connections, requests []entry
	for _, i := range order {
		var own []entry
		plain := len(listeners[i].Plain)
		for j, r := range slices.Concat(listeners[i].Plain, rules[i]) {
			e := entry{route: r.route(), action: r.Action, listeners: []int{i}}
			e.route.WithoutTLS = j < plain
			e.text = encode(e.route).flow()
			if j >= plain && len(r.When)+len(r.Not)+len(r.Unless) == 0 {
				e.ends = e.listeners
			}
			own = append(own, e)
		}
		if listeners[i].requests() {
			requests = merge(requests, own)
		} else {
			connections = merge(connections, own)
		}
	}
	return append(connections, requests...)
}

// merge returns the shortest sequence that contains both.
func merge(a, b []entry) (out []entry) {
	if len(a)*len(b) > maxMerged {
		return append(a, b...)
	}
	common := make([][]int32, len(a)+1) // length of the longest common subsequence from each pair of positions
	for i := range common {
		common[i] = make([]int32, len(b)+1)
	}
	for i := len(a) - 1; i >= 0; i-- {
		for j := len(b) - 1; j >= 0; j-- {
			common[i][j] = max(common[i+1][j], common[i][j+1])
			if a[i].text == b[j].text {
				common[i][j] = common[i+1][j+1] + 1
			}
		}
	}
	i, j := 0, 0
	for i < len(a) && j < len(b) {
		switch {
		case a[i].text == b[j].text:
			e := a[i]
			e.listeners, e.ends = slices.Concat(e.listeners, b[j].listeners), slices.Concat(e.ends, b[j].ends)
			out, i, j = append(out, e), i+1, j+1
		case common[i+1][j] >= common[i][j+1]:
			out, i = append(out, a[i]), i+1
		default:
			out, j = append(out, b[j]), j+1
		}
	}
	return slices.Concat(out, a[i:], b[j:])
}
