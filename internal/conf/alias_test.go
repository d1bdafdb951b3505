package conf

import (
	"strings"
	"testing"
)

// An alias adds the values that its anchor has after merging, not those that a key has overridden.
func TestOverriddenValuesAreNotCounted(t *testing.T) {
	text := "a: &a {list: [" + strings.Repeat("value, ", 3000) + "]}\nb: &b {<<: *a, list: []}\nc:\n" + strings.Repeat("- *b\n", 3000)
	if _, err := ExpandedTree([]byte(text)); err != nil {
		t.Error(err)
	}
	if _, err := ExpandedTree([]byte(strings.ReplaceAll(text, "*b", "*a"))); err == nil {
		t.Error("nine million values are accepted")
	}
}
