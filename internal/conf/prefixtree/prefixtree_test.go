package prefixtree

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestAgreesWithALinearSearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	word := func() (s string) {
		for range random.IntN(8) {
			s += string(rune('a' + random.IntN(3)))
		}
		return s
	}
	var tree Tree[string]
	var keys []string
	for range 300 {
		key := word()
		*tree.At(key) = key
		keys = slices.Compact(slices.Sorted(slices.Values(append(keys, key))))
		query := word()
		var prefixes, related []string
		tree.Prefixes(query, func(v *string) { prefixes = append(prefixes, *v) })
		tree.Related(query, func(v *string) { related = append(related, *v) })
		slices.Sort(related)
		want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !strings.HasPrefix(query, k) && !strings.HasPrefix(k, query) })
		if !slices.Equal(related, want) {
			t.Fatalf("Related(%q): got %q, want %q", query, related, want)
		}
		want = slices.DeleteFunc(want, func(k string) bool { return len(k) > len(query) })
		if !slices.Equal(prefixes, want) {
			t.Fatalf("Prefixes(%q): got %q, want %q", query, prefixes, want)
		}
	}
}
