// Package listdiff reduces two versions of a long list to the part that has changed.
package listdiff

import "slices"

// Trim removes the elements that two lists both begin or end with.
func Trim[T comparable](a, b []T) (_, _ []T) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return a, b
}

// Trimmer remembers results of [Trim], for callers that compare the same lists many times. These must not be modified meanwhile.
type Trimmer[T comparable] map[[2]ID[T]][2][]T

// maxTrimmed limits a Trimmer, which would grow in vain if no lists are shared.
const maxTrimmed = 64

// Trim is like the function [Trim].
func (t Trimmer[T]) Trim(a, b []T) (_, _ []T) {
	key := [2]ID[T]{IDOf(a), IDOf(b)}
	if key[0] == key[1] {
		return nil, nil
	}
	if known, ok := t[key]; ok {
		return known[0], known[1]
	}
	a, b = Trim(a, b)
	if len(t) < maxTrimmed {
		t[key] = [2][]T{a, b}
	}
	return a, b
}

// Equal is like [slices.Equal], but does not read lists that share their memory.
func Equal[T comparable](a, b []T) bool {
	return IDOf(a) == IDOf(b) || slices.Equal(a, b)
}

// ID identifies the memory of a list. It serves as the key for results about lists that are shared and never modified.
type ID[T any] struct {
	first *T
	len   int
}

// IDOf returns the ID of a list. All empty lists have the same.
func IDOf[T any](list []T) ID[T] {
	if len(list) == 0 {
		return ID[T]{}
	}
	return ID[T]{&list[0], len(list)}
}
