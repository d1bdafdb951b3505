package health

import (
	"hash/maphash"
	"iter"
	"slices"
)

// targetSet has targets by the hashes of their keys. A map with the keys themselves would need nearly as much memory as the targets.
type targetSet map[uint64][]*target

var targetSeed = maphash.MakeSeed()

// find returns the target with a key; nil if there is none.
func (s targetSet) find(key targetKey) *target {
	for _, t := range s[maphash.Comparable(targetSeed, key)] {
		if t.targetKey == key {
			return t
		}
	}
	return nil
}

// add adds a target whose key is not in the set.
func (s targetSet) add(t *target) {
	hash := maphash.Comparable(targetSeed, t.targetKey)
	s[hash] = append(s[hash], t)
}

// deleteFunc removes the targets for which del returns true.
func (s targetSet) deleteFunc(del func(*target) bool) {
	for hash, list := range s {
		switch rest := slices.DeleteFunc(list, del); {
		case len(rest) == 0:
			delete(s, hash)
		case len(rest) < len(list):
			s[hash] = rest
		}
	}
}

// all returns the targets in an unspecified order.
func (s targetSet) all() iter.Seq[*target] {
	return func(yield func(*target) bool) {
		for _, list := range s {
			for _, t := range list {
				if !yield(t) {
					return
				}
			}
		}
	}
}
