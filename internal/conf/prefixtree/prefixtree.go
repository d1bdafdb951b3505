// Package prefixtree finds values by the prefixes of their keys. It selects the few routes that can overlap with another one, so that
// not all pairs must be compared.
package prefixtree

import "strings"

// Tree maps strings to values. The zero value is empty.
type Tree[V any] struct {
	label    string // the part of the key between the parent and this node; only the root has none
	children map[byte]*Tree[V]
	value    *V
}

// At returns the value of a key. It adds a zero value if there is none.
func (t *Tree[V]) At(key string) *V {
	for key != "" {
		child := t.children[key[0]]
		if child == nil {
			child = &Tree[V]{label: key}
		} else if n := commonLength(child.label, key); n < len(child.label) {
			lower := child
			child = &Tree[V]{label: key[:n], children: map[byte]*Tree[V]{lower.label[n]: lower}}
			lower.label = lower.label[n:]
		}
		if t.children == nil {
			t.children = map[byte]*Tree[V]{}
		}
		t.children[key[0]] = child
		t, key = child, key[len(child.label):]
	}
	if t.value == nil {
		t.value = new(V)
	}
	return t.value
}

func commonLength(a, b string) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// Prefixes visits the values whose keys are prefixes of key, including key itself.
func (t *Tree[V]) Prefixes(key string, visit func(*V)) { t.walk(key, false, visit) }

// Related is like Prefixes, and also visits the values whose keys begin with key, in no particular order.
func (t *Tree[V]) Related(key string, visit func(*V)) { t.walk(key, true, visit) }

func (t *Tree[V]) walk(key string, extensions bool, visit func(*V)) {
	if t.value != nil {
		visit(t.value)
	}
	if key == "" {
		if extensions {
			for _, child := range t.children {
				child.walk("", true, visit)
			}
		}
		return
	}
	child := t.children[key[0]]
	if child != nil && (strings.HasPrefix(key, child.label) || extensions && strings.HasPrefix(child.label, key)) {
		child.walk(key[min(len(key), len(child.label)):], extensions, visit)
	}
}
