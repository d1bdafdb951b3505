package replica

import "testing"

// Each version has exactly one spelling.
func FuzzParseVersion(f *testing.F) {
	for _, text := range []string{"3.17", "0.0", "03.1", "+3.1", "1.18446744073709551615"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if v, err := ParseVersion(text); err == nil && (v.String() != text || v == Empty()) {
			t.Errorf("%q is read as %v", text, v)
		}
	})
}
