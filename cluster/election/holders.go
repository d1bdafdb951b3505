package election

import (
	"slices"
	"time"
)

// sighting is the holder of a group according to the last answer of a voter.
type sighting struct {
	valid  bool
	holder string        // "": none
	acked  Version       // that the voter knew
	sent   time.Duration // when the request was sent
}

// census contains the directors that may hold a group with a specification older than version.
type census struct {
	version Version
	done    bool
	holders []string
}

// Holders returns the other directors that may hold a group although their specification is older than the acknowledged version v. Voters
// grant the group to no further one. ok is false until a majority has answered; the caller must repeat the call then.
func (c *Core) Holders(now time.Duration, group string, v Version) (names []string, ok bool, out Output) {
	c.begin(now)
	g := c.group(group)
	r := &c.candidacies[g]
	if r.census.version != v {
		r.census = census{version: v}
	}
	if r.phase == idle && c.cfg.Mode == LeaseMode { // in the other phases, voters are asked anyway
		for i := range r.votes {
			c.sendProbe(g, i)
		}
	}
	out = c.finish()
	return slices.Clone(r.census.holders), r.census.done, out
}

// recordSighting updates the census with the answer of a voter.
func (c *Core) recordSighting(g, v int, m *Message, e Entry) {
	r := &c.candidacies[g]
	if r.census.version == (Version{}) || e.Kind == Released {
		return
	}
	// A voter that has just started does not know what it has granted. A rejection may name a version that is not on its disk.
	r.votes[v].seen = sighting{valid: e.Reason != Silent && e.Reason != OldList && e.Reason != OldVersion, acked: m.Acked, sent: m.Sent}
	if e.Reason == HeldByOther && e.Name != c.cfg.Self {
		r.votes[v].seen.holder = e.Name
	}
	// A holder gives a grant up earlier than its voter, by the drift allowance. Answers within that time thus describe the same moment.
	var holders []string
	current := c.votersThat(func(v int) bool {
		s := &r.votes[v].seen
		ok := s.valid && !s.acked.Less(r.census.version) && c.now-s.sent <= c.drift(c.patience())
		if ok && s.holder != "" && !slices.Contains(holders, s.holder) {
			holders = append(holders, s.holder)
		}
		return ok
	})
	if c.hasMajorities(g, current) {
		r.census.done, r.census.holders = true, holders
	}
}
