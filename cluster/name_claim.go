package cluster

import (
	"net/netip"
	"time"
)

// seniorityLife is how long a restarted node competes for its name with the start of its previous process. By then, a clone has learned of
// the restart. Afterwards, both compare the same starts again, so that one of them always yields.
const seniorityLife = time.Minute

// nameClaim has the exceptions to the rule that the later of two nodes with one name yields.
type nameClaim struct {
	exchanged bool   // this node has received state from another one
	accepted  bool   // another node has listed this process as the member with its name
	previous  uint64 // start of the previous process at this address; 0: unknown
	yieldsTo  uint64 // a later start to which this node yields; 0: none
}

// ownNameSeen records that a live member has the name of this node.
func (n *Node) ownNameSeen(at netip.AddrPort, start uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch c := &n.claim; {
	case at != n.address:
	case start < n.start:
		c.previous = start
	case c.exchanged:
		c.accepted, c.yieldsTo = true, 0
	}
}

// yieldsLocked decides whether this node must leave its name to another one, which has that address and start.
func (n *Node) yieldsLocked(own, other netip.AddrPort, start uint64) bool {
	c, now := &n.claim, uint64(n.opt.now().UnixNano())
	known := n.conflicts[own]
	behind := !c.exchanged && start > now // a clone can boot with the clock of its image
	restarted := known != nil && known.First == other && start > n.start && !c.accepted
	if behind || restarted {
		c.yieldsTo = start
	}
	since := n.start
	if c.previous != 0 && now < n.start+uint64(seniorityLife) {
		since = c.previous
	}
	return start == c.yieldsTo || start < since || start == since && other.Compare(own) < 0
}
