package pod

import (
	"cmp"
	"slices"
)

// This file decides which of the permitted nodes run directors.

// aversion rates a node as the place of a director; 0 is best. A cordoned node is about to stop, whereas an excluded one is not.
func (n Node) aversion() int {
	switch {
	case n.Cordoned || n.Leaving:
		return 2
	case n.Excluded:
		return 1
	}
	return 0
}

// aversion is like [Node.aversion], but the value nodes overrides it.
func (p *planner) aversion(n Node) int {
	if len(p.values.Nodes) > 0 {
		return 0
	}
	return n.aversion()
}

// rivals returns the members that take precedence over this pod, which is not a voter.
func (p *planner) rivals() []string {
	_, isMember := p.Members[p.self]
	// Without an active director, nothing marks voters as lost.
	abandoned := len(p.Voters) > 0 && len(filter(p.Voters, p.writtenOff)) == len(p.Voters)
	return p.members(func(node string) bool {
		switch {
		case !p.fit(node), abandoned && p.isVoter(node), isMember && !p.isVoter(node):
			return false
		}
		return p.aversion(p.nodes[node]) <= p.aversion(p.nodes[p.self])
	})
}

// hasVacancy reports whether there are fewer fit voters than the values call for. Otherwise a new member only moves a director.
func (p *planner) hasVacancy() bool { return len(filter(p.Voters, p.fit)) < p.size() }

// drawback rates a node as a further voter in addition to some members; 0 is best.
func (p *planner) drawback(n Node, members []string) (out int) {
	out = 2 * p.aversion(n)
	if n.Zone != "" && slices.ContainsFunc(members, func(other string) bool { return p.nodes[other].Zone == n.Zone }) {
		out++
	}
	return out
}

// yields reports whether this spare leaves a place to a better one. It does not wait forever, because that node may lack the image.
func (p *planner) yields(rivals []string) bool {
	own := p.drawback(p.nodes[p.self], rivals)
	if own == 0 || len(p.values.Nodes) > 0 || p.watch.lasts("vacancy", p.patience) {
		return false
	}
	for name, n := range p.selectedNodes() {
		_, isMember := p.Members[name]
		available := n.Ready && !n.Leaving && !isMember
		if available && p.drawback(n, rivals) < own {
			return true
		}
	}
	return false
}

// byPreference sorts nodes by their aversion. Among cordoned or excluded nodes, those whose director does not respond come last, but a
// joining one still precedes every worse node.
func (p *planner) byPreference(nodes []string) []string {
	rank := func(node string) int {
		switch aversion := p.aversion(p.nodes[node]); {
		case node == p.self && p.indispensable():
			return -1
		case aversion == 0 || p.director.reaches(node):
			return 2 * aversion
		default:
			return 2*aversion + 1
		}
	}
	slices.SortStableFunc(nodes, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return nodes
}

// indispensable reports whether this director must stay, because others lack its kernel modules and no voter on a better node has them.
// Whether a spare has them is unknown until its director runs.
func (p *planner) indispensable() bool {
	lacks := func(node string) bool { return p.director.lessCapable(directorName(node), directorName(p.self)) }
	relieves := func(node string) bool {
		canServe := p.fit(node) && p.director.reaches(node) && !lacks(node)
		return canServe && p.aversion(p.nodes[node]) < p.aversion(p.nodes[p.self])
	}
	return slices.ContainsFunc(p.Voters, lacks) && !slices.ContainsFunc(p.Voters, relieves)
}
