package election

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// ClusterID distinguishes a cluster from others with the same key and settings; 0: none. Its upper half is the epoch in which the cluster
// was founded, so the ID of an older cluster is lower. The lower half is random.
type ClusterID uint64

// String returns 16 hexadecimal digits, or "" for no ID.
func (id ClusterID) String() string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(id))
}

// MarshalText returns the result of String.
func (id ClusterID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText parses the result of String.
func (id *ClusterID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint("0"+string(text), 16, 64)
	if err != nil || len(text) != 0 && len(text) != 16 { // a truncated ID would be that of another cluster
		return fmt.Errorf("cluster ID %.20q must be 16 hexadecimal digits", text)
	}
	*id = ClusterID(n)
	return nil
}

// Identity is the cluster to which a node belongs.
//
// An ID travels with the list of voters of the first group. Like that list, it can be replaced until a majority has saved it, and every
// later director has it from then on. The active director then declares it final. A node with a final ID ignores other clusters.
type Identity struct {
	ID    ClusterID
	Final bool
}

// Cluster returns the ID if it is final, and 0 otherwise.
func (i Identity) Cluster() ClusterID {
	if i.Final {
		return i.ID
	}
	return 0
}

// identityMark is the lower half of the incarnations of nodes that keep an identity. It is even, see [supportsLists].
//
// Remnant of 0.10: it sends its identity only to nodes with this mark, and gives no ID to a cluster in which a voter lacks it.
const identityMark = 0x1dd50b3e

// Incarnation returns the [Config.Incarnation] of a node that keeps an identity.
func Incarnation(random uint32) uint64 { return uint64(random)<<32 | identityMark }

func (c *Core) keepsIdentity() bool {
	return c.keepsLists() && uint32(c.cfg.Incarnation) == identityMark
}

// Identity returns the cluster of this node. It only changes in calls that return [Output.Lists], and must be saved together with them.
func (c *Core) Identity() Identity { return c.identity }

func (c *Core) setIdentity(i Identity) {
	if i == c.identity {
		return
	}
	if i.ID != c.identity.ID {
		c.electorates[0].saved = VoterList{}
	}
	c.identity, c.identityChanged = i, true
}

// proposeIdentity creates an ID for a cluster that has existed since an epoch, unless this node has one.
func (c *Core) proposeIdentity(epoch uint64) {
	if c.keepsIdentity() && c.identity.ID == 0 {
		c.setIdentity(Identity{ID: ClusterID(min(epoch, math.MaxUint32)<<32 | uint64(c.rand(math.MaxUint32)+1))})
	}
}

// foreign reports whether a message comes from another cluster. An ID that is not final and has no newer list may be an outdated proposal
// from this one.
func (c *Core) foreign(m *Message) bool {
	if !c.identity.Final || m.Identity.ID == 0 || m.Identity.ID == c.identity.ID {
		return false
	}
	return m.Identity.Final || slices.ContainsFunc(m.Entries, func(e Entry) bool {
		return int(e.Group) < len(c.groups) && c.electorates[e.Group].list.older(e.List)
	})
}

// adoptList puts a newer list into force that a node with the identity from has sent.
func (c *Core) adoptList(g int, l VoterList, from Identity) {
	c.setList(g, l)
	if !c.identity.Final && from.ID != 0 && (g == 0 || from.Final || c.identity.ID == 0) {
		c.setIdentity(from)
	}
}

// learnIdentity adopts the identity of a node that has the same ID or the same ordered list, and is therefore in the same cluster.
func (c *Core) learnIdentity(m *Message) {
	if !c.keepsIdentity() || c.identity.Final || m.Identity.ID == 0 || c.identity.ID != 0 && !m.Identity.Final {
		return
	}
	sameList := func(e Entry) bool {
		return int(e.Group) < len(c.groups) && e.List.Epoch > 0 && e.List == c.electorates[e.Group].list
	}
	if m.Identity.ID == c.identity.ID || slices.ContainsFunc(m.Entries, sameList) {
		c.setIdentity(m.Identity)
	}
}

// settleIdentity takes the next step towards a final ID, on the active director of the first group. It reports whether it has ordered
// the list again, with the given step.
func (c *Core) settleIdentity(step uint8) (ordered bool) {
	r, k := &c.candidacies[0], c.electorates[0].list
	if !c.keepsIdentity() || c.identity.Final || k.Epoch == 0 {
		return false
	}
	if c.identity.ID == 0 || k.Epoch != r.epoch {
		c.proposeIdentity(k.Epoch)
		c.orderList(0, VoterList{r.epoch, step, k.Old, k.New})
		return true
	}
	saved := func(v int) bool {
		return c.hasGrantOf(0, v) && r.votes[v].saved == k && c.links[v].identity.ID == c.identity.ID
	}
	if c.hasMajorities(0, c.votersThat(saved)) {
		c.setIdentity(Identity{c.identity.ID, true})
	}
	return false
}

// oldestIdentity returns the final identity of the oldest cluster that a voter has reported; the zero value if there is none.
func (c *Core) oldestIdentity() (oldest Identity) {
	for v := range c.links {
		if i := c.links[v].identity; i.Final && (!oldest.Final || i.ID < oldest.ID) {
			oldest = i
		}
	}
	return oldest
}
