package doccode

import "testing"

// ConfigurationFiles returns the contents of a file in docs/configuration.md, in order. The test must run two directories below the
// repository root. It fails if the page has fewer than least.
func ConfigurationFiles(t *testing.T, name string, least int) []string {
	t.Helper()
	page, err := Read("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	out := page.Named(name)
	if len(out) < least {
		t.Fatalf("docs/configuration.md has %d blocks for %s, want %d at least", len(out), name, least)
	}
	return out
}
