package phrase

import "testing"

func TestList(t *testing.T) {
	for n, want := range []string{"", "a", "a, b", "a, b and 1 more", "a, b and 2 more"} {
		if got := List([]string{"a", "b", "c", "d"}[:n], 2); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
