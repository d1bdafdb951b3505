package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// checkLostChanges checks the guarantee of mode priority on the state to which the directors have converged: it lacks no acknowledged
// change, unless the other side of a partition has made one, too, and it has no change that was rejected.
func checkLostChanges(final state, history []*operation) error {
	var wrong []string
	for _, o := range history {
		switch {
		case o.key == "":
		case o.outcome == notMade && final[o.key] == o.value:
			wrong = append(wrong, "rejected, but in force: "+o.String())
		case o.outcome != inForce || final[o.key] == o.value:
		case !slices.ContainsFunc(history, func(other *operation) bool { return other.overwrites(o, final) || other.rivals(o) }):
			wrong = append(wrong, "lost: "+o.String())
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("the state contradicts %d outcomes, although no other side of a partition has made a change:\n  %s", len(wrong),
			strings.Join(wrong[:min(len(wrong), 8)], "\n  "))
	}
	return nil
}

// overwrites reports whether o may have replaced the value of an earlier change: the final value is its own, or o was acknowledged, and
// so is checked in its place.
func (o *operation) overwrites(earlier *operation, final state) bool {
	if o == earlier || o.key != earlier.key || o.outcome == notMade {
		return false
	}
	if final[o.key] == o.value {
		return o.outcome == unknown || o.end >= earlier.begin
	}
	return o.outcome == inForce && o.begin > earlier.end
}

// rivals reports whether o may have been made on another side of a partition than an acknowledged change.
func (o *operation) rivals(change *operation) bool {
	if o.round != change.round || o.outcome == notMade || o.key == "" && o.action == "" {
		return false
	}
	if o.outcome == unknown {
		return !slices.Contains(change.stored, o.via)
	}
	exceeds := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(director string) bool { return !slices.Contains(b, director) })
	}
	return exceeds(o.stored, change.stored) && exceeds(change.stored, o.stored)
}

func TestCheckLostChanges(t *testing.T) {
	change := func(at time.Duration, key, value string, result outcome, directors ...string) *operation {
		return &operation{key: key, value: value, outcome: result, begin: at, end: at + 1, via: directors[0], stored: directors}
	}
	a := change(0, "a", "1", inForce, "d1")
	later := change(2, "b", "1", inForce, "d2")
	later.round++
	for _, c := range []struct {
		name  string
		other *operation
		final state
		legal bool
	}{
		{"both changes are in force", change(2, "b", "1", inForce, "d1"), state{"a": "1", "b": "1"}, true},
		{"one side made both", change(2, "b", "1", inForce, "d1"), state{"b": "1"}, false},
		{"both sides made one", change(2, "b", "1", inForce, "d2"), state{"b": "1"}, true},
		{"the other side may have made one", change(2, "b", "1", unknown, "d2"), state{}, true},
		{"the other side rejected one", change(2, "b", "1", notMade, "d2"), state{}, false},
		{"the other change followed the merge", change(2, "b", "1", inForce, "d2", "d1"), state{"b": "1"}, false},
		{"the other change is of a later round", later, state{"b": "1"}, false},
		{"a change is overwritten", change(2, "a", "2", inForce, "d1"), state{"a": "2"}, true},
		{"an overwritten change returns", change(2, "a", "2", inForce, "d1"), state{"a": "1"}, false},
		{"a rejected change is in force", change(2, "b", "1", notMade, "d1"), state{"a": "1", "b": "1"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := checkLostChanges(c.final, []*operation{a, c.other}); (err == nil) != c.legal {
				t.Errorf("legal is %v, but the result is %v", c.legal, err)
			}
		})
	}
}
