package proxymodel

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/internal/conf/prefixtree"
)

// ruleIndex selects the rules that are worth comparing with another one. It returns positions in ascending order, and may return too many.
//
// A rule is filed under the fixed texts of one condition other than the path, usually the host, and below those under the fixed
// beginnings of its paths. Two values can only match the same string if one's key is a prefix of the other's.
type ruleIndex struct {
	byProperty map[property]*prefixtree.Tree[pathIndex]
}

// property is what an atom tests. Rules that test only the path have the zero value.
type property struct{ key, name string }

type pathIndex = prefixtree.Tree[[]int]

func indexOf(rules Rules) *ruleIndex {
	x := &ruleIndex{}
	for i, r := range rules {
		x.add(r, i)
	}
	return x
}

func (x *ruleIndex) add(r Rule, position int) {
	var by property
	keys := []string{""}
	for _, a := range r.When {
		if own := a.keys(); a.Key != KeyPath && !slices.Contains(own, "") && (by.key == "" || a.singleValued() && a.Key != KeyMethod) {
			by, keys = property{a.Key, a.Name}, own
		}
	}
	if x.byProperty == nil {
		x.byProperty = map[property]*prefixtree.Tree[pathIndex]{}
	}
	if x.byProperty[by] == nil {
		x.byProperty[by] = new(prefixtree.Tree[pathIndex])
	}
	path, _ := r.path()
	paths := path.keys()
	if len(keys)*len(paths) > 10*(len(keys)+len(paths)) { // keeps the index proportional to the rule
		paths = []string{""}
	}
	for _, key := range keys {
		for _, p := range paths {
			list := x.byProperty[by].At(key).At(p)
			*list = append(*list, position)
		}
	}
}

// implied returns the rules whose conditions may follow from a term. With anyPath, the path of a rule only needs to overlap.
func (x *ruleIndex) implied(term []Literal, anyPath bool) []int {
	var r Rule
	for _, l := range term {
		if !l.Not {
			r.When = append(r.When, l.Atom)
		}
	}
	_, hasPath := r.path()
	return x.find(r, anyPath || hasPath, func(by property) (keys []string) {
		if by.key == "" {
			return []string{""}
		}
		for _, a := range r.When {
			if by == (property{a.Key, a.Name}) {
				keys = append(keys, a.keys()...)
			}
		}
		return keys
	})
}

// overlapping returns the rules that may match a request that r matches.
func (x *ruleIndex) overlapping(r Rule) []int {
	return x.find(r, true, func(by property) []string {
		if i := slices.IndexFunc(r.When, func(a Atom) bool { return by == property{a.Key, a.Name} && a.singleValued() }); i >= 0 {
			return r.When[i].keys()
		}
		return []string{""}
	})
}

// find returns the rules that are related to the keys of their property, and to the path of r. longerPaths includes those below it.
func (x *ruleIndex) find(r Rule, longerPaths bool, keysOf func(property) []string) (out []int) {
	path, _ := r.path()
	paths := path.keys()
	collect := func(list *[]int) { out = append(out, *list...) }
	seen := map[*pathIndex]bool{}
	for by, tree := range x.byProperty {
		for _, key := range keysOf(by) {
			tree.Related(key, func(index *pathIndex) {
				for i := 0; i < len(paths) && !seen[index]; i++ {
					if longerPaths {
						index.Related(paths[i], collect)
					} else {
						index.Prefixes(paths[i], collect)
					}
				}
				seen[index] = true
			})
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// at returns the rules at ascending positions, as far as the list has them.
func (r Rules) at(positions []int) Rules {
	n, _ := slices.BinarySearch(positions, len(r))
	out := make(Rules, n)
	for i := range out {
		out[i] = r[positions[i]]
	}
	return out
}

// keys returns, for each value, a text in lower case with which all of its matches begin. Host names are reversed, as they share endings.
func (a Atom) keys() []string {
	if len(a.Values) == 0 || a.Key == KeyClient || a.Key == KeyPercent {
		return []string{""}
	}
	out := make([]string, len(a.Values))
	for i, v := range a.Values {
		var key string
		if a.Key == KeyHost || a.Key == KeyServerName {
			key = v.reversedEnding()
		} else {
			key = v.beginning()
		}
		if end := strings.IndexFunc(key, func(c rune) bool { return c >= utf8.RuneSelf }); end >= 0 { // these can fold to ASCII
			key = key[:end]
		}
		out[i] = strings.ToLower(key)
	}
	return out
}

// endOfKey ends the key of an exact value, so that it is no prefix of longer ones.
const endOfKey = "\x00"

func (v Value) reversedEnding() string {
	var text []byte
	switch v.Match {
	case Exact:
		text = []byte(endOfKey + v.Text)
	case Below:
		text = []byte("." + v.Text)
	default:
		return ""
	}
	slices.Reverse(text)
	return string(text)
}

func (v Value) beginning() string {
	switch v.Match {
	case Exact:
		return v.Text + endOfKey
	case Begins:
		return v.Text
	case Segments:
		return strings.TrimSuffix(v.Text, "/")
	case Regexp:
		if re, err := parseRegexp(v.Text); err == nil {
			if parts := sequenceOf(re); len(parts) > 1 && parts[0].Op == syntax.OpBeginText && parts[1].Op == syntax.OpLiteral {
				return string(parts[1].Rune)
			}
		}
		return ""
	default:
		return ""
	}
}
