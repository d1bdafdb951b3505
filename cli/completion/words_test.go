package completion

import (
	"slices"
	"testing"
)

func TestSplit(t *testing.T) {
	for line, want := range map[string][]string{
		"": {""}, "a": {"a"}, "a ": {"a", ""}, "  a  b": {"a", "b"}, `a\ b c`: {"a b", "c"}, `'a b' c`: {"a b", "c"}, `"a 'b" c`: {"a 'b", "c"}, `'' c`: {"", "c"}, `a 'b c`: {"a", "b c"}, `"a\"b"`: {`a"b`}, `a\`: {`a\`},
	} {
		if got := splitLine(line); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
}

func TestForShell(t *testing.T) {
	for _, tc := range []struct{ shell, word, help, last, want string }{
		{"bash", "10.0.0.11:80", "x", "10.0", "10.0.0.11:80"},
		{"bash", "10.0.0.11:80", "x", "10.0.0.11:", "80"},
		{"bash", "--sort=name", "", "--sort=n", "name"},
		{"bash", "a b", "", "", `a\ b`},
		{"zsh", "10.0.0.11:80", "web", "", `10.0.0.11\:80:web`},
		{"zsh", "web", "", "", "web"},
		{"fish", "web", "two\nlines", "", "web\ttwo lines"},
		{"zsh", ":files", "", "", ":files"},
	} {
		if got := forShell(tc.shell, candidate{tc.word, tc.help}, tc.last); got != tc.want {
			t.Errorf("%s %q: %q, want %q", tc.shell, tc.word, got, tc.want)
		}
	}
}
