package election

import (
	"strconv"
	"strings"
	"time"
)

// SetRestated is like [Core.SetAcknowledged] for a version v that has the same content as the earlier version change. Voters store both,
// and a candidate that they reject for lacking v gets a [Restated] event.
func (c *Core) SetRestated(now time.Duration, v, change Version) Output {
	c.begin(now)
	if c.learnAcked(v, change) {
		c.renewNow()
	}
	return c.finish()
}

// SetStoredChange is like [Core.SetStored] for a version that is or restates change. The node then counts as having every acknowledged
// restatement of that change, so it can be elected without writing to its disk.
func (c *Core) SetStoredChange(now time.Duration, v, change Version) Output {
	c.begin(now)
	c.storedChange = change
	c.setStored(v)
	return c.finish()
}

// hasAckedChange reports whether the acknowledged version restates the newest change that this node has stored.
func (c *Core) hasAckedChange() bool { return c.change != (Version{}) && c.change == c.storedChange }

// SetUsedEpoch sets the largest epoch of the changes that this node has stored. It can come from a director that this election has not
// seen, because of a partition in PriorityMode or a change of the mode. An active node of the first group cannot order changes in an
// earlier epoch, so it starts a new one in PriorityMode, and steps down in LeaseMode.
func (c *Core) SetUsedEpoch(now time.Duration, epoch uint64) Output {
	c.begin(now)
	c.knownEpochs[0] = max(c.knownEpochs[0], epoch)
	if c.cfg.Mode == PriorityMode {
		c.tickContests()
	} else if c.candidacies[0].epoch < epoch {
		c.stepDown(0, "another director has ordered a change in a later epoch", "")
	}
	return c.finish()
}

// learnAcked records that v is acknowledged and, unless change is zero, that it restates change. It reports whether either was new.
func (c *Core) learnAcked(v, change Version) (learned bool) {
	if c.acked.Less(v) {
		c.acked, learned = v, true
		if !c.broken.staleChange {
			c.change = Version{}
		}
	}
	if v == c.acked && c.change == (Version{}) && change.Epoch > 0 && change.Epoch < v.Epoch && change.Index == v.Index {
		c.change, learned = change, true
	}
	return learned
}

// learnAckedFrom records the acknowledged version in an Ask or an Answer.
func (c *Core) learnAckedFrom(m *Message) {
	c.learnAcked(m.Acked, Version{})
	for i := range m.Entries {
		if e := &m.Entries[i]; e.carriesChange() && e.Name != "" && c.change == (Version{}) {
			c.learnAcked(m.Acked, parseChange(e.Name))
		}
	}
}

// carriesChange reports whether the Name of an entry is the change that [Message.Acked] restates.
func (e *Entry) carriesChange() bool {
	return e.Group == 0 && (e.Kind == Request || e.Kind == Probe) || e.Kind == Refused && e.Reason == OldVersion
}

// addChange adds to entries the change that acked restates, if this node knows it.
func (c *Core) addChange(entries []Entry, acked Version) {
	if c.change == (Version{}) || acked != c.acked {
		return
	}
	for i := range entries {
		if entries[i].carriesChange() {
			entries[i].Name = c.change.String()
		}
	}
}

// parseChange parses the result of [Version.String]. It returns the zero value for any other text.
func parseChange(text string) Version {
	left, right, _ := strings.Cut(text, ".")
	epoch, epochErr := strconv.ParseUint(left, 10, 64)
	index, indexErr := strconv.ParseUint(right, 10, 64)
	if epochErr != nil || indexErr != nil {
		return Version{}
	}
	return Version{epoch, index}
}
