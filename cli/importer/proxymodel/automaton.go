package proxymodel

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode"
)

const (
	maxStates   = 2000    // that satisfiable visits
	maxMemoized = 100_000 // results of satisfiable
)

// memo has the results of satisfiable, as the same conditions meet many times.
var memo struct {
	sync.Mutex
	results map[string]bool
}

// satisfiable reports whether a string exists that matches all expressions of match and none of reject. It returns true if it cannot
// decide, so callers may only rely on false.
func satisfiable(match, reject []string) bool {
	key := strings.Join(match, "\x00") + "\x01" + strings.Join(reject, "\x00")
	memo.Lock()
	defer memo.Unlock()
	result, ok := memo.results[key]
	if ok {
		return result
	}
	if memo.results == nil || len(memo.results) > maxMemoized {
		memo.results = map[string]bool{}
	}
	result = search(match, reject)
	memo.results[key] = result
	return result
}

// automaton searches a string for one expression.
type automaton struct {
	*syntax.Prog
	rejects bool
}

// threads is the state of an automaton: the instructions that run next, unless the expression has matched already.
type threads struct {
	next    []uint32
	matched bool
}

// search explores the product of the automata, depth first.
func search(match, reject []string) bool {
	var all []automaton
	for i, e := range slices.Concat(match, reject) {
		re, err := parseRegexp(e)
		if err != nil || hasBoundary(re) {
			return true
		}
		prog, err := syntax.Compile(re.Simplify())
		if err != nil {
			return true
		}
		all = append(all, automaton{prog, i >= len(match)})
	}
	letters := alphabet(all)
	seen := map[string]bool{}
	stack := [][]threads{make([]threads, len(all))}
	for at := syntax.EmptyBeginText; len(stack) > 0; at = 0 {
		state := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		open, accepted, alive := expand(all, state, at)
		if accepted || len(seen) > maxStates {
			return true
		}
		for i := 0; alive && i < len(letters); i++ {
			if next, key := step(all, open, letters[i]); !seen[key] {
				seen[key] = true
				stack = append(stack, next)
			}
		}
	}
	return false
}

// expand follows the instructions that consume no input. It reports whether the input so far is a solution, and whether a longer one can
// be.
func expand(all []automaton, state []threads, at syntax.EmptyOp) (open []threads, accepted, alive bool) {
	accepted, alive = true, true
	for i, a := range all {
		t, atEnd := a.closure(state[i], at), a.closure(state[i], at|syntax.EmptyEndText)
		accepted = accepted && atEnd.matched != a.rejects
		if a.rejects && t.matched || !a.rejects && at == 0 && !atEnd.matched && len(t.next) == 0 {
			alive = false
		}
		open = append(open, t)
	}
	return open, accepted, alive
}

func (a automaton) closure(from threads, at syntax.EmptyOp) (out threads) {
	if from.matched {
		return from
	}
	seen := make([]bool, len(a.Inst))
	for stack := append(slices.Clone(from.next), uint32(a.Start)); len(stack) > 0; {
		pc := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if seen[pc] {
			continue
		}
		seen[pc] = true
		switch in := &a.Inst[pc]; in.Op {
		case syntax.InstMatch:
			return threads{matched: true}
		case syntax.InstFail:
		case syntax.InstAlt, syntax.InstAltMatch:
			stack = append(stack, in.Out, in.Arg)
		case syntax.InstCapture, syntax.InstNop:
			stack = append(stack, in.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(in.Arg)&^at == 0 {
				stack = append(stack, in.Out)
			}
		default:
			out.next = append(out.next, pc)
		}
	}
	return out
}

// step consumes a character, and returns the new state with a key that identifies it.
func step(all []automaton, open []threads, c rune) (next []threads, key string) {
	var b []byte
	for i, a := range all {
		t := threads{matched: open[i].matched}
		for _, pc := range open[i].next {
			if a.Inst[pc].MatchRune(c) {
				t.next = append(t.next, a.Inst[pc].Out)
			}
		}
		slices.Sort(t.next)
		for _, pc := range slices.Compact(slices.Clone(t.next)) {
			b = binary.AppendUvarint(b, uint64(pc)+2)
		}
		if t.matched {
			b = append(b, 1)
		}
		next, b = append(next, t), append(b, 0)
	}
	return next, string(b)
}

// alphabet returns at least one character of each class that the automata can distinguish.
func alphabet(all []automaton) []rune {
	out := []rune{0}
	for _, a := range all {
		for _, in := range a.Inst {
			for _, c := range in.Rune {
				out = append(out, c, min(c+1, unicode.MaxRune))
				for f := unicode.SimpleFold(c); len(in.Rune) == 1 && f != c; f = unicode.SimpleFold(f) {
					out = append(out, f, f+1)
				}
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
