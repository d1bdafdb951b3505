package distconf

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf/prefixtree"
)

// routeIndex has the positions of routes by their names and paths. It selects the few routes that can hide another one.
type routeIndex struct {
	byName prefixtree.Tree[prefixtree.Tree[[]int]]
}

// maxIndexedPairs limits the combinations of names and paths of one route. Beyond it, only the names select the route.
const maxIndexedPairs = 100

func (x *routeIndex) add(r *Route, position int) {
	names, paths := nameKeys('h', r.Hosts), pathKeys(r.Paths)
	if len(r.Hosts) == 0 {
		names = nameKeys('s', r.ServerNames)
	}
	if len(names) > 1 && len(names)*len(paths) > maxIndexedPairs {
		paths = pathKeys(nil)
	}
	for _, name := range names {
		for _, path := range paths {
			list := x.byName.At(name).At(path)
			*list = append(*list, position)
		}
	}
}

// candidates returns, in ascending order, the routes that cover the first name and the first path of r, and perhaps others.
func (x *routeIndex) candidates(r *Route) (out []int) {
	path := pathKeys(r.Paths)[0]
	for _, name := range slices.Compact([]string{nameKeys('h', r.Hosts)[0], nameKeys('s', r.ServerNames)[0]}) {
		x.byName.Prefixes(name, func(byPath *prefixtree.Tree[[]int]) {
			byPath.Prefixes(path, func(list *[]int) { out = append(out, *list...) })
		})
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// nameKeys returns the names in reverse, so that the key of a wildcard is a prefix of the keys that it covers.
// kind separates hosts from server names.
func nameKeys(kind byte, names []Host) []string {
	keys := make([]string, max(len(names), 1))
	for i, h := range names {
		key := []byte("\x00" + h.Name + string(kind))
		if h.Wildcard {
			key[0] = '.'
		}
		slices.Reverse(key)
		keys[i] = string(key)
	}
	return keys
}

func pathKeys(paths []Path) []string {
	keys := make([]string, max(len(paths), 1))
	for i, p := range paths {
		switch text, suffices := p.beginning(); {
		case p.matchesAll():
		case suffices || p.Match == Prefix:
			keys[i] = text
		default:
			keys[i] = text + "\x00" + p.Value
		}
	}
	return keys
}
