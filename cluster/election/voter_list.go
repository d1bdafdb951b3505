package election

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"
)

// VoterList is the list of voters in force for a group. It belongs to the cluster, whereas the configuration file of a node
// ([Config.Voters]) only contains the voters that the operator wants.
type VoterList struct {
	Epoch uint64 // epoch of the director that ordered the list; 0: it comes from the files, because no director has ordered one yet
	Step  uint8  // number of the order within that epoch
	// Old and New contain sorted names, separated by commas. A director needs a majority of each. They differ only while the list is being
	// changed. Both are empty if there is no list.
	Old, New string
}

const (
	// maxListed limits the names of a list in bytes, so that an entry with its list fits into a message.
	maxListed = MaxVoters * (MaxName + 1)
	// maxKnown limits the number of voters that a node knows across all lists.
	maxKnown = 64
)

// Changing reports whether the list is being changed.
func (l VoterList) Changing() bool { return l.Old != l.New }

// Names returns the voters that are in force once the current change is complete.
func (l VoterList) Names() []string { return splitNames(l.New) }

// String returns the list in a form for operators.
func (l VoterList) String() string {
	if l.New == "" {
		return "none"
	}
	if l.Changing() {
		return joinWithSpaces(l.New) + " (changing from " + joinWithSpaces(l.Old) + ")"
	}
	return joinWithSpaces(l.New)
}

func joinWithSpaces(names string) string { return strings.ReplaceAll(names, ",", ", ") }

// older reports whether l was ordered before m.
func (l VoterList) older(m VoterList) bool {
	if l.New == "" || m.New == "" {
		return l.New == "" && m.New != ""
	}
	return cmp.Or(cmp.Compare(l.Epoch, m.Epoch), cmp.Compare(l.Step, m.Step)) < 0
}

// Check validates a list from disk or from the network.
func (l VoterList) Check() error {
	if l.New == "" && l == (VoterList{}) {
		return nil
	}
	lists := []string{l.New, l.Old}
	if !l.Changing() {
		lists = lists[:1]
	}
	if n := len(strings.Join(lists, "")); n > maxListed {
		return fmt.Errorf("election: a list of voters has %d bytes, which exceeds the limit of %d", n, maxListed)
	}
	for _, list := range lists {
		names := splitNames(list)
		if n := len(names); n == 0 || n > MaxVoters {
			return fmt.Errorf("election: a list has %d voters, must be between 1 and %d", n, MaxVoters)
		}
		for i, name := range names {
			if err := checkName("voter", name); err != nil {
				return err
			}
			if i > 0 && names[i-1] >= name {
				return fmt.Errorf("election: the voters of a list are not sorted: %q", list)
			}
		}
	}
	return nil
}

func joinNames(names []string) string {
	return strings.Join(slices.Sorted(slices.Values(names)), ",")
}

func splitNames(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, ",")
}

// electorate is the list in force for one group, as far as this node knows.
type electorate struct {
	list     VoterList
	saved    VoterList // newest list on disk
	saving   VoterList // newest list that was returned to the caller for saving
	forced   VoterList // the list that an operator has forced on this node
	settled  string    // voters of the last list that was not being changed
	old, new uint64    // bit v: Core.voters[v]
}

// keepsLists reports whether the list in force is separate from Config.Voters.
func (c *Core) keepsLists() bool { return c.cfg.Lists != nil }

// loadLists puts the lists from disk into force.
func (c *Core) loadLists() {
	for g, name := range c.groups {
		if !c.keepsLists() {
			c.setList(g, VoterList{Old: c.votersInFile, New: c.votersInFile})
			continue
		}
		if l := c.cfg.Lists[name]; c.addVoters(l) {
			c.setList(g, l)
			c.electorates[g].saved, c.electorates[g].saving = l, l
		}
	}
}

// setList puts a list into force. [Core.addVoters] must know all its voters.
func (c *Core) setList(g int, l VoterList) {
	e := &c.electorates[g]
	e.list, e.old, e.new = l, c.voterSet(l.Old), c.voterSet(l.New)
	if l.New == "" || l.Changing() {
		e.settled = cmp.Or(e.settled, l.Old) // operators wait for the event, also if this node has started during the change
		return
	}
	if e.settled != "" && e.settled != l.New {
		c.out.Events = append(c.out.Events, Event{Kind: VotersChanged, Group: c.groups[g], Why: joinWithSpaces(l.New) + " (were " + joinWithSpaces(e.settled) + ")"})
	}
	e.settled = l.New
}

// voterSet returns the voters with these names as a bit set.
func (c *Core) voterSet(names string) (set uint64) {
	for _, name := range splitNames(names) {
		if v, ok := slices.BinarySearch(c.voters, name); ok {
			set |= 1 << v
		}
	}
	return set
}

// addVoters extends c.voters with the voters in this node's file, in the lists in force, and in more. This invalidates indices into voters.
// It returns false if there would be more than maxKnown voters.
func (c *Core) addVoters(more VoterList) bool {
	names := slices.Concat(c.cfg.Voters, splitNames(more.Old), splitNames(more.New))
	for g := range c.electorates {
		names = append(names, splitNames(c.electorates[g].list.Old)...)
		names = append(names, splitNames(c.electorates[g].list.New)...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxKnown {
		return false
	}
	before := c.voters
	links, asks := c.links, c.requests
	c.voters, c.links, c.requests = names, make([]link, len(names)), make([][]Entry, len(names))
	for g := range c.candidacies {
		votes := c.candidacies[g].votes
		c.candidacies[g].votes = make([]vote, len(names))
		for v, name := range before {
			if i, ok := slices.BinarySearch(names, name); ok {
				c.candidacies[g].votes[i] = votes[v]
			}
		}
	}
	for v, name := range before {
		if i, ok := slices.BinarySearch(names, name); ok {
			c.links[i], c.requests[i] = links[v], asks[v]
		}
	}
	c.self = -1
	if i, ok := slices.BinarySearch(names, c.cfg.Self); ok {
		c.self = i
	}
	for g := range c.electorates {
		e := &c.electorates[g]
		e.old, e.new = c.voterSet(e.list.Old), c.voterSet(e.list.New)
	}
	return true
}

// addVotersOf adds the voters of lists in a message that this node may put into force. It removes lists with too many voters.
func (c *Core) addVotersOf(m *Message) {
	for i := range m.Entries {
		e := &m.Entries[i]
		if int(e.Group) >= len(c.groups) || !c.electorates[e.Group].list.older(e.List) {
			continue
		}
		names := append(splitNames(e.List.Old), splitNames(e.List.New)...)
		if slices.ContainsFunc(names, func(name string) bool { return !c.knowsVoter(name) }) && !c.addVoters(e.List) {
			e.List = VoterList{}
		}
	}
}

// majoritySize returns the size of a majority of n voters.
func (c *Core) majoritySize(n int) int {
	if c.broken.halfQuorum {
		return max(1, n/2)
	}
	return n/2 + 1
}

// hasMajorities reports whether a set of voters contains a majority of each list in force.
func (c *Core) hasMajorities(g int, set uint64) bool {
	e := &c.electorates[g]
	return c.majority(e.old, set) && c.majority(e.new, set)
}

func (c *Core) majority(list, set uint64) bool {
	return list != 0 && bits.OnesCount64(list&set) >= c.majoritySize(bits.OnesCount64(list))
}

// votersThat returns the voters for which f is true as a bit set.
func (c *Core) votersThat(f func(v int) bool) (set uint64) {
	for v := range c.voters {
		if f(v) {
			set |= 1 << v
		}
	}
	return set
}

// reached returns the largest value that a majority of each list in force has reached, or the zero value without a list.
func reached[T any](c *Core, g int, compare func(a, b T) int, value func(v int) T) (least T) {
	e := &c.electorates[g]
	for i, list := range [...]uint64{e.old, e.new} {
		if i > 0 && e.old == e.new {
			break
		}
		var values [MaxVoters]T
		n := 0
		for v := range c.voters {
			if list>>v&1 == 1 {
				values[n] = value(v)
				n++
			}
		}
		if n == 0 {
			var zero T
			return zero
		}
		slices.SortFunc(values[:n], func(a, b T) int { return compare(b, a) })
		if x := values[c.majoritySize(n)-1]; i == 0 || compare(x, least) < 0 {
			least = x
		}
	}
	return least
}

// grantedUntil returns the time until which a majority of each list has granted a group to this node; 0: there is no such majority.
func (c *Core) grantedUntil(g int) time.Duration {
	r := &c.candidacies[g]
	return reached(c, g, cmp.Compare[time.Duration], func(v int) time.Duration {
		if w := &r.votes[v]; w.state == granted && w.until > c.now {
			return w.until
		}
		return 0
	})
}

// As a voter.

// rejectsList reports whether this voter must refuse a grant because the candidate's list is older than the one in force, or conflicts with
// it. A voter without a list, because it is new or has lost its disk, may have accepted a newer list earlier. It therefore relies on the
// active director, and on candidates that have received a response from every voter that may know a newer list.
func (c *Core) rejectsList(e *Entry) bool {
	if !c.keepsLists() || c.broken.anyList {
		return false
	}
	mine := c.electorates[e.Group].list
	switch {
	case e.List.New == "":
		return true
	case mine.New == "":
		return e.Flags&FlagActive == 0 && (e.Flags&FlagInformed == 0 || e.List.Epoch == 0 && c.joins())
	}
	return e.List != mine && !mine.older(e.List)
}

// As a candidate.

// probeStarted sends a probe to the voters if one of them has just started, which its first request shows. Otherwise the director that
// starts last in a new cluster would be the first with answers from all voters, and would become active regardless of its priority.
func (c *Core) probeStarted(name string, inc uint64) {
	if v, ok := slices.BinarySearch(c.voters, name); ok && v != c.self && c.links[v].inc != inc {
		c.probeUninformed()
	}
}

// probeUninformed makes a probe due for groups for which all voters must answer before this candidate can request grants.
func (c *Core) probeUninformed() {
	for g := range c.candidacies {
		if r := &c.candidacies[g]; c.keepsLists() && r.phase == waiting && !c.informed(g) {
			r.probeAt = c.now
		}
	}
}

// receiveList processes the list that a voter reports. An active director has precedence, and orders its own list again.
func (c *Core) receiveList(g int, l VoterList, from Identity) {
	mine := c.electorates[g].list
	switch r := &c.candidacies[g]; {
	case !c.keepsLists() || c.broken.anyList:
	case mine.New == "":
		c.findList(g)
	case r.phase == active:
		if l.New != "" && l != mine && !l.older(mine) && l.Epoch < r.epoch && mine.Epoch < r.epoch {
			c.orderList(g, VoterList{r.epoch, 1, mine.Old, mine.New})
		}
	case r.phase != yielding && mine.older(l):
		c.adoptList(g, l, from)
	}
}

func (c *Core) orderList(g int, l VoterList) {
	c.setList(g, l)
	if c.renewAt != Forever {
		c.renewAt = c.now // the next renewal sends it to the voters
	}
}

// advanceList takes the next step of a change from the list in force to the one in this active director's file. In between, a joint list is
// in force.
func (c *Core) advanceList(g int) {
	r, wanted := &c.candidacies[g], c.votersInFile
	k := c.electorates[g].list
	if !c.keepsLists() || r.phase != active || k.Epoch > r.epoch {
		return
	}
	step := uint8(1)
	if k.Epoch == r.epoch {
		if k.Step == 255 { // the next director continues
			return
		}
		step = k.Step + 1
	}
	switch {
	case g == 0 && c.settleIdentity(step):
		return
	case k.Epoch == 0:
		if !c.savedBy(g, k) {
			return
		}
		k = VoterList{r.epoch, 1, k.New, k.New}
	case !k.Changing():
		if k.New == wanted || !c.mayChange(g, wanted) {
			return
		}
		k = VoterList{r.epoch, step, k.New, wanted}
		if c.broken.noJoint {
			k.Old = wanted
		}
	case k.Epoch != r.epoch && !c.broken.noStamp: // another director started this change
		k.Epoch, k.Step = r.epoch, 1
	case c.savedBy(g, k) && c.grantedUntil(g) >= r.deadline:
		k = VoterList{r.epoch, step, k.New, k.New}
	default:
		return
	}
	c.orderList(g, k)
}

// isVoter reports whether voter v is on a list in force.
func (c *Core) isVoter(g, v int) bool {
	e := &c.electorates[g]
	return (e.old|e.new)>>v&1 == 1
}

// hasGrantOf reports whether voter v currently grants a group to this node.
func (c *Core) hasGrantOf(g, v int) bool {
	w := &c.candidacies[g].votes[v]
	return w.state == granted && w.until > c.now
}

// savedBy reports whether majorities of both lists have stored l on disk.
func (c *Core) savedBy(g int, l VoterList) bool {
	return c.hasMajorities(g, c.votersThat(func(v int) bool { return c.hasGrantOf(g, v) && c.candidacies[g].votes[v].saved == l }))
}

// mayChange reports whether the list may be changed. The current list must be on enough disks, and majorities of both lists must vote for
// this director and have the new list in their files. The latter prevents a mistake in a single file from taking effect. A director does
// not remove itself, because it may have the only copy of an acknowledged change: its successor, which must have that change, does.
func (c *Core) mayChange(g int, wanted string) bool {
	if !slices.Contains(c.cfg.Voters, c.cfg.Self) {
		return false
	}
	e, next := &c.electorates[g], c.voterSet(wanted)
	if len(e.list.New)+len(wanted) > maxListed || !c.savedBy(g, e.list) || !c.majority(next, c.votersThat(func(v int) bool { return c.hasGrantOf(g, v) })) {
		return false
	}
	agreed := c.votersThat(func(v int) bool { return v == c.self || c.links[v].hash == c.hash })
	return c.broken.anyWanted || c.majority(e.new, agreed) && c.majority(next, agreed)
}

// VotersSaved confirms that the lists in [Output.Lists] are on disk.
func (c *Core) VotersSaved(now time.Duration, lists map[string]VoterList) Output {
	c.begin(now)
	for name, l := range lists {
		if g, ok := slices.BinarySearch(c.groups, name); ok {
			c.electorates[g].saved = l
		}
	}
	return c.finish()
}

// unsavedLists returns the lists in force if at least one of them must be written to disk.
func (c *Core) unsavedLists() map[string]VoterList {
	if !c.keepsLists() {
		return nil
	}
	changed := c.identityChanged
	c.identityChanged = false
	for g := range c.electorates {
		e := &c.electorates[g]
		changed = changed || e.list != e.saving
		e.saving = e.list
	}
	if !changed {
		return nil
	}
	return c.Lists()
}

// Lists returns the lists of voters in force by group. Groups without a list are missing.
func (c *Core) Lists() map[string]VoterList {
	out := make(map[string]VoterList, len(c.groups))
	for g, name := range c.groups {
		if l := c.electorates[g].list; l.New != "" {
			out[name] = l
		}
	}
	return out
}

// ForceVoters puts the list in this node's file into force for all groups, without the consent of the previous voters. Operators use it if
// a majority of those is permanently lost.
func (c *Core) ForceVoters(now time.Duration) Output {
	c.begin(now)
	if c.keepsLists() {
		for g := range c.groups {
			newest, _ := c.newestList(g)
			epoch := max(c.knownEpochs[g], c.grantedEpochs[g], c.electorates[g].list.Epoch, newest.Epoch) + 1
			c.knownEpochs[g] = epoch
			c.setList(g, VoterList{Epoch: epoch, Old: c.votersInFile, New: c.votersInFile})
			c.electorates[g].forced = c.electorates[g].list
		}
		if oldest := c.oldestIdentity(); oldest.Final && !c.identity.Final {
			c.setIdentity(oldest)
		}
		c.proposeIdentity(c.cfg.Epoch)
	}
	return c.finish()
}

// sameConfig reports whether the sender of m can take part in elections with this node.
func (c *Core) sameConfig(m *Message) bool {
	switch {
	case !c.keepsLists():
		return m.Hash == c.hash
	case m.Base != 0:
		return m.Base == c.base
	}
	return supportsLists(m.Inc) && m.Class == Ask // a first contact; see formatFor
}

// setFormat selects the message format for a receiver with an incarnation.
func (c *Core) setFormat(m *Message, inc uint64) {
	if c.keepsLists() && c.cfg.Mode == LeaseMode && supportsLists(inc) {
		m.Base, m.Identity = c.base, c.identity
	}
}

// formatFor returns the incarnation of voter v, which determines the format of messages to it. It is 0 for a voter that has not answered
// recently, which makes the request a first contact: the voter only offers a session, and the candidate compares the settings in that
// answer.
func (c *Core) formatFor(v int) uint64 {
	if l := &c.links[v]; v == c.self || l.lastSeen > c.now-2*c.patience() {
		return l.inc
	}
	return 0
}

// addLists adds the lists in force to entries if the receiver with that incarnation supports them.
func (c *Core) addLists(entries []Entry, inc uint64) {
	if !c.keepsLists() || !supportsLists(inc) {
		return
	}
	for i := range entries {
		e := &entries[i]
		mine := &c.electorates[e.Group]
		switch e.Kind {
		case Request, Probe:
			e.List = mine.list
			if c.informed(int(e.Group)) {
				e.Flags |= FlagInformed
			}
		case Granted, Free, Refused:
			e.List = mine.list
			if mine.saved == mine.list {
				e.Flags |= FlagSaved
			}
		case Release, Released, Freed, HandOver, Alive, Resigned, Offer:
		}
	}
}

// listCapable is an incarnation of a node that supports lists of voters.
const listCapable uint64 = 2

// supportsLists reports whether the node with that incarnation supports lists of voters: its incarnation is even. Nodes in
// PriorityMode have odd ones.
//
// Remnant of 0.10: it exchanges lists only with nodes whose incarnation is even.
func supportsLists(inc uint64) bool { return inc != 0 && inc&1 == 0 }

// hash is equal on nodes whose files specify the same voters, lease, groups and mode.
func (cfg *Config) hash() uint64 { return cfg.hashWith(cfg.Voters) }

// base is equal on nodes that can take part in the same election, whichever voters their files name. It is never 0.
func (cfg *Config) base() uint64 { return cfg.hashWith(nil) | 1 }

func (cfg *Config) hashWith(voters []string) uint64 {
	h := sha256.New()
	for _, names := range [][]string{voters, cfg.Groups} {
		fmt.Fprintf(h, "%d;", len(names))
		for _, name := range slices.Sorted(slices.Values(names)) {
			fmt.Fprintf(h, "%q", name)
		}
	}
	fmt.Fprintf(h, "%d;%d", cfg.Lease, cfg.Mode)
	return binary.BigEndian.Uint64(h.Sum(nil))
}

func (c *Core) knowsVoter(name string) bool {
	_, ok := slices.BinarySearch(c.voters, name)
	return ok
}
