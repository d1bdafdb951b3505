package bypass

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Constants that package unix lacks.
const (
	setExpression, setExpressions     = 17, 18 // NFTA_SET_EXPR, NFTA_SET_EXPRESSIONS
	elementKeyEnd, elementExpressions = 10, 11 // NFTA_SET_ELEM_KEY_END, NFTA_SET_ELEM_EXPRESSIONS
)

// set is a set or map of nftables. A lookup also evaluates the expressions of the element that it finds.
type set struct {
	name      string
	keySize   int
	intervals bool
	// known is set if keys has all elements. Named sets of addresses are not known, so that bans in them change nothing.
	known bool
	keys  []span
	// state names an expression of the elements that needs each packet; "" if there is none.
	state         string
	counts        bool
	verdicts      []branch // of a verdict map
	isMap, isVmap bool

	elements []element // until finish
}

// branch is a verdict of a map.
type branch struct {
	verdict
	keys []span // only if the set is known
}

type element struct {
	key     string
	ends    bool // it is the first key after an interval
	verdict verdict
}

func decodeSet(a attributes) *set {
	const portSize = 2
	flags := a.number(unix.NFTA_SET_FLAGS)
	s := &set{name: a.text(unix.NFTA_SET_NAME), keySize: int(a.number(unix.NFTA_SET_KEY_LEN)), intervals: flags&unix.NFT_SET_INTERVAL != 0,
		isMap: flags&unix.NFT_SET_MAP != 0, isVmap: a.number(unix.NFTA_SET_DATA_TYPE) == unix.NFT_DATA_VERDICT}
	changesByItself := flags&(unix.NFT_SET_TIMEOUT|unix.NFT_SET_EVAL) != 0
	s.known = !changesByItself && (flags&unix.NFT_SET_ANONYMOUS != 0 || s.keySize <= portSize)
	s.state, s.counts = elementState(a.get(setExpression), a.get(setExpressions))
	return s
}

// elementState reads the expressions of an element: a single one, or a list.
func elementState(single, list attributes) (state string, counts bool) {
	read := func(expression attributes) {
		switch name := expression.text(unix.NFTA_EXPR_NAME); name {
		case "counter", "last":
			counts = true
		default:
			state = cmp.Or(name, "expression")
		}
	}
	if len(single) > 0 {
		read(single)
	}
	for expression := range list.items() {
		read(expression)
	}
	return state, counts
}

// isAffectedBy reports whether adding or removing an element can change the result of a lookup for a [Flow].
func (s *set) isAffectedBy(a attributes) bool {
	state, counts := elementState(a.get(unix.NFTA_SET_ELEM_EXPR), a.get(elementExpressions))
	gainsState, gainsCounter := state != "" && s.state == "", counts && !s.counts
	if s.known || gainsState || gainsCounter {
		return true
	}
	v, _ := a.verdict(unix.NFTA_SET_ELEM_DATA) // a removal may omit it
	return s.isVmap && (v.code != nfDrop || !a.has(unix.NFTA_SET_ELEM_DATA))
}

func (s *set) add(a attributes) {
	state, counts := elementState(a.get(unix.NFTA_SET_ELEM_EXPR), a.get(elementExpressions))
	s.state, s.counts = cmp.Or(s.state, state), s.counts || counts
	v, hasVerdict := a.verdict(unix.NFTA_SET_ELEM_DATA)
	if hasVerdict {
		s.addVerdict(v)
	}
	key := a.get(unix.NFTA_SET_ELEM_KEY, unix.NFTA_DATA_VALUE)
	if key == nil || a.has(elementKeyEnd) { // the catch-all element, or ranges in a concatenation
		s.known = false
	}
	if s.known {
		s.elements = append(s.elements, element{string(key), a.number(unix.NFTA_SET_ELEM_FLAGS)&unix.NFT_SET_ELEM_INTERVAL_END != 0, v})
	}
}

func (s *set) addVerdict(v verdict) {
	if !slices.ContainsFunc(s.verdicts, func(b branch) bool { return b.verdict == v }) {
		s.verdicts = append(s.verdicts, branch{verdict: v})
	}
}

// finish derives the keys from the elements.
func (s *set) finish() {
	if s.isVmap && !s.known { // it can gain bans without a listing
		s.addVerdict(verdict{code: nfDrop})
	}
	slices.SortFunc(s.elements, func(a, b element) int {
		if a.key == b.key && a.ends != b.ends { // an interval ends where the next one begins
			return map[bool]int{true: -1, false: 1}[a.ends]
		}
		return strings.Compare(a.key, b.key)
	})
	for i, e := range s.elements {
		keys := span{e.key, e.key}
		switch {
		case e.ends:
			continue
		case s.intervals && i+1 < len(s.elements):
			keys.last = predecessor(s.elements[i+1].key)
		case s.intervals:
			keys.last = anyBytes(s.keySize).last
		}
		s.keys = append(s.keys, keys)
		if j := slices.IndexFunc(s.verdicts, func(b branch) bool { return b.verdict == e.verdict }); j >= 0 {
			s.verdicts[j].keys = append(s.verdicts[j].keys, keys)
		}
	}
	s.elements = nil
}

func predecessor(key string) string {
	b := []byte(key)
	for i := len(b) - 1; i >= 0; i-- {
		b[i]--
		if b[i] != 0xff {
			break
		}
	}
	return string(b)
}

// merged returns spans sorted and disjoint.
func merged(list []span) (out []span) {
	slices.SortFunc(list, func(a, b span) int { return strings.Compare(a.first, b.first) })
	for _, s := range list {
		if n := len(out); n > 0 && s.first <= out[n-1].last {
			out[n-1].last = max(out[n-1].last, s.last)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// lookUp evaluates a lookup of a key.
func (s *set) lookUp(e *evaluation, key value, negate bool) {
	found := sometimes
	if s.known {
		found = key.within(s.keys)
	}
	if found != never && s.state != "" {
		keepsState("a " + s.state + " in the elements of the set " + s.name)(e)
		found = sometimes
	}
	e.counts = e.counts || (found != never && s.counts)
	e.require(key, found.negated(negate))
	taken := 0
	for _, b := range s.verdicts {
		if s.known && key.within(b.keys) == never {
			continue
		}
		taken++
		if b.code == unix.NFT_CONTINUE {
			e.match = min(e.match, sometimes)
		}
		decides(b.verdict)(e)
	}
	if mapsToData := s.isMap && !s.isVmap; taken > 1 || mapsToData {
		e.use(key)
	}
}
