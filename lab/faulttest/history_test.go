package faulttest

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// state is a specification as the checker sees it: the weight of each real server by address, and the group of the VIP.
type state map[string]string

func (s state) with(key, value string) state {
	out := maps.Clone(s)
	out[key] = value
	return out
}

// difference lists the keys whose values differ, with the value in s first.
func (s state) difference(other state) []string {
	var out []string
	all := maps.Clone(s)
	maps.Copy(all, other)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if s[key] != other[key] {
			out = append(out, fmt.Sprintf("%s: %q instead of %q", key, s[key], other[key]))
		}
	}
	return out
}

type outcome string

const (
	inForce outcome = "in force"
	notMade outcome = "not made"
	unknown outcome = "unknown"
)

// operation is a read or a change. Every change sets key to a value that no other change uses, so a later read identifies it.
type operation struct {
	key, value string // empty for a read
	// before and after are nil for an edit, which applies to any state. A conditional change replaces before with after; a read is a
	// conditional change that changes nothing.
	before, after state
	outcome       outcome
	begin, end    time.Duration
	text          string // the command and its output

	action string   // describes a change of something other than the state, such as a drain
	round  int64    // the directors have converged between two rounds
	via    string   // the director that received the request
	stored []string // the directors that have the change, if it was acknowledged
}

func (o *operation) String() string {
	return fmt.Sprintf("%.2f to %.2f: %s: %s", o.begin.Seconds(), o.end.Seconds(), o.outcome, o.text)
}

func (o *operation) apply(s state) (next state, ok bool) {
	if o.before == nil {
		return s.with(o.key, o.value), true
	}
	return o.after, maps.Equal(s, o.before)
}

// effective returns the operations that must have taken effect: those in force, and those with an unknown outcome whose value one of them
// has seen. Omitting the others cannot make a history illegal, and saves the checker from trying each of them at every later point.
func effective(history []*operation) []porcupine.Operation {
	var out []porcupine.Operation
	seen := map[[2]string]bool{}
	for count := -1; count != len(out); {
		count = len(out)
		history = slices.DeleteFunc(slices.Clone(history), func(o *operation) bool {
			end := int64(o.end)
			switch {
			case o.action != "":
				return true
			case o.outcome == unknown && seen[[2]string{o.key, o.value}]:
				end = math.MaxInt64 // it may take effect after the command has returned
			case o.outcome != inForce:
				return false
			}
			out = append(out, porcupine.Operation{Input: o, Call: int64(o.begin), Return: end})
			for key, value := range o.before {
				seen[[2]string{key, value}] = true
			}
			return true
		})
	}
	return out
}

// checkHistory returns an error unless the operations are linearizable.
func checkHistory(initial state, history []*operation) error {
	model := porcupine.Model{
		Init: func() any { return initial },
		Step: func(s, input, _ any) (bool, any) {
			next, ok := input.(*operation).apply(s.(state))
			return ok, next
		},
		Equal: func(a, b any) bool { return maps.Equal(a.(state), b.(state)) },
	}
	operations := effective(history)
	result, info := porcupine.CheckOperationsVerbose(model, operations, 2*time.Minute)
	if result == porcupine.Ok {
		return nil
	}
	if result == porcupine.Unknown {
		return fmt.Errorf("the check of %d operations timed out", len(operations))
	}
	var longest []porcupine.Operation
	for _, partial := range info.PartialLinearizationsOperations()[0] {
		if len(partial) > len(longest) {
			longest = partial
		}
	}
	return fmt.Errorf("the history is not linearizable: %s", explain(initial, history, longest))
}

// explain describes the first operation in force that the longest legal order lacks, and the changes that it disagrees with.
func explain(s state, history []*operation, longest []porcupine.Operation) string {
	i := slices.IndexFunc(history, func(o *operation) bool {
		return o.outcome == inForce && o.before != nil && !slices.ContainsFunc(longest, func(p porcupine.Operation) bool { return p.Input == o })
	})
	if i < 0 {
		return "a change with an unknown outcome took effect although its condition was not met"
	}
	first, current := history[i], s
	for _, p := range longest { // s becomes the most similar state that the operation could have seen
		current, _ = p.Input.(*operation).apply(current)
		if p.Return < int64(first.begin) || len(current.difference(first.before)) < len(s.difference(first.before)) {
			s = current
		}
	}
	lines := append([]string{first.String() + "\nhas seen"}, first.before.difference(s)...)
	for _, o := range history {
		if o.key != "" && first.before[o.key] != s[o.key] && (o.value == s[o.key] || o.value == first.before[o.key]) {
			lines = append(lines, "written by "+o.String())
		}
	}
	return strings.Join(lines, "\n  ")
}

func TestCheckHistory(t *testing.T) {
	edit := func(at time.Duration, value string, result outcome) *operation {
		return &operation{key: "a", value: value, outcome: result, begin: at, end: at + 1}
	}
	read := func(at time.Duration, value string) *operation {
		return &operation{before: state{"a": value}, after: state{"a": value}, outcome: inForce, begin: at, end: at + 1}
	}
	swap := func(at time.Duration, from, to string, result outcome) *operation {
		o := edit(at, to, result)
		o.before, o.after = state{"a": from}, state{"a": to}
		return o
	}
	for _, c := range []struct {
		name    string
		history []*operation
		legal   bool
	}{
		{"a change in force is read", []*operation{edit(0, "1", inForce), read(2, "1")}, true},
		{"a change in force is lost", []*operation{edit(0, "1", inForce), read(2, "0")}, false},
		{"a rejected change is read", []*operation{edit(0, "1", notMade), read(2, "1")}, false},
		{"an unknown change is never read", []*operation{edit(0, "1", unknown), read(2, "0")}, true},
		{"an unknown change is read late", []*operation{edit(0, "1", unknown), read(2, "0"), read(4, "1")}, true},
		{"an unknown change disappears", []*operation{edit(0, "1", unknown), read(2, "1"), read(4, "0")}, false},
		{"an unknown change is made twice", []*operation{edit(0, "1", unknown), read(2, "1"), edit(4, "2", inForce), read(6, "1")}, false},
		{"only an unknown change has seen another", []*operation{edit(0, "1", unknown), swap(2, "1", "2", unknown), read(4, "2")}, true},
		{"a condition is dropped", []*operation{edit(0, "1", inForce), swap(2, "0", "2", inForce)}, false},
	} {
		if err := checkHistory(state{"a": "0"}, c.history); (err == nil) != c.legal {
			t.Errorf("%s: legal is %v, but the result is %v", c.name, c.legal, err)
		}
	}
}
