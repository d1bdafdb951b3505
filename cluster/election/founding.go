package election

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// FoundingDelay is how long a candidate waits for all voters before it founds a cluster with a majority of them. The missing ones may
	// belong to an existing cluster.
	FoundingDelay = time.Minute
	// agreementDelay is how long a candidate waits before it founds a cluster although the files of the voters differ.
	agreementDelay = 2 * time.Second
)

// SetClusterExists sets whether a cluster is known to exist, which has the effect of [Config.Existing].
func (c *Core) SetClusterExists(now time.Duration, exists bool) Output {
	c.begin(now)
	c.clusterExists = exists
	return c.finish()
}

// joins reports whether this node must get its first list from an existing cluster.
func (c *Core) joins() bool {
	return (c.cfg.Existing || c.clusterExists) && !slices.ContainsFunc(c.electorates, func(e electorate) bool { return e.list.New != "" })
}

// allAnswered reports whether all voters in a set have answered for a group since the last of them started.
func (c *Core) allAnswered(g int, set uint64) bool {
	for v := range c.voters {
		if set>>v&1 == 1 && !c.answered(g, v) {
			return false
		}
	}
	return set != 0
}

func (c *Core) answered(g, v int) bool {
	w := &c.candidacies[g].votes[v]
	return v == c.self || w.answered && w.requestedAt >= c.lastStart
}

// informed reports whether this candidate knows every newer list that a voter could have accepted.
func (c *Core) informed(g int) bool {
	e := &c.electorates[g]
	return e.list.New != "" && e.list == e.forced || c.allAnswered(g, e.old|e.new) || e.list.Epoch == 0 && c.foundingTime(g, e.new) <= c.now
}

// foundingTime returns the time from which the voters in the file may found a cluster although some are missing or have other files. It
// is [Forever] if a voter knows a list that a director has ordered, or unless most have the same file. If files differ, one side waits
// longer, until the other has started.
func (c *Core) foundingTime(g int, voters uint64) time.Duration {
	if c.joins() || c.listExists(g) {
		return Forever
	}
	unit := max(agreementDelay, 2*c.cfg.Lease)
	wait, missing := unit, time.Duration(0)
	var alike uint64
	for v := range c.voters {
		switch {
		case v == c.self:
			alike |= 1 << v
		case !c.candidacies[g].votes[v].answered:
			missing = FoundingDelay - unit
		case voters>>v&1 == 0:
		case c.links[v].hash == c.hash:
			alike |= 1 << v
		case c.links[v].hash > c.hash:
			wait = max(wait, 3*unit)
		default:
			wait = max(wait, 2*unit)
		}
	}
	if !c.majority(voters, alike) {
		return Forever
	}
	return max(c.startedAt+wait+max(missing, 0), c.rivalUntil)
}

// listExists reports whether a voter has reported a list that a director has ordered, or belongs to another cluster.
func (c *Core) listExists(g int) bool {
	return slices.ContainsFunc(c.candidacies[g].votes, func(w vote) bool {
		return w.answered && (w.list.Epoch > 0 || w.reason == OtherCluster)
	})
}

// findList selects a list for a candidate that has none: the newest list of the oldest cluster that the voters know, otherwise the file
// itself.
func (c *Core) findList(g int) {
	wanted := c.voterSet(c.votersInFile)
	mayFound := c.foundingTime(g, wanted) <= c.now
	if !mayFound && !c.allAnswered(g, wanted) {
		return
	}
	best, from := c.newestList(g)
	unanimous := c.votersThat(func(v int) bool { return !c.answered(g, v) || v != c.self && c.links[v].hash != c.hash }) == 0
	switch {
	case best.Epoch == 0 && c.joins():
	case best.New != "":
		c.adoptList(g, best, from)
	case mayFound || unanimous && !c.listExists(g):
		c.setList(g, VoterList{Old: c.votersInFile, New: c.votersInFile})
		c.proposeIdentity(c.cfg.Epoch)
		c.candidacies[g].probeAt = c.now // this informs the other candidates that all voters have started
	}
}

// newestList returns the newest list of the oldest cluster that a voter has reported, and the identity of that voter.
func (c *Core) newestList(g int) (best VoterList, from Identity) {
	oldest := c.oldestIdentity()
	for v := range c.voters {
		w, i := &c.candidacies[g].votes[v], c.links[v].identity
		if v != c.self && w.answered && (!oldest.Final || i.ID == 0 || i.ID == oldest.ID) && best.older(w.list) {
			best, from = w.list, i
		}
	}
	return best, from
}

// missingListReason describes why this node has no list of voters yet.
func (c *Core) missingListReason(g int, now time.Duration) string {
	var silent []string
	for v, name := range c.voters {
		if !c.answered(g, v) {
			silent = append(silent, name)
		}
	}
	why := "no list of voters yet: no response from " + strings.Join(silent, ", ")
	switch at := c.foundingTime(g, c.voterSet(c.votersInFile)); {
	case c.listExists(g) && len(silent) > 0:
		return why + "; start the missing voters, or if they are lost for good, run: drover voters force"
	case c.cfg.Existing && c.joins():
		return "no list of voters yet: this node waits for an active director of its cluster, as its file has existing: true; " +
			"if that cluster no longer exists, run: drover voters force"
	case c.joins():
		return "no list of voters yet: this node waits for an active director of the cluster that it has seen"
	case len(silent) == 0:
		return "no list of voters yet: the configuration files of the voters name different voters"
	case at != Forever:
		return fmt.Sprintf("%s, which may belong to an existing cluster; a new one is created in %v, or at once by: drover voters force",
			why, max(at-now, 0).Round(time.Second))
	}
	return why
}
