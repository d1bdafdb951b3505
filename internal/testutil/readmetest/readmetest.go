// Package readmetest returns the configuration files in docs/configuration.md for the tests that validate them. The
// tests of examples run the commands of the README.
package readmetest

import (
	"testing"

	"github.com/drover-lb/drover/internal/testutil/doccode"
)

// Files returns the contents of a file on the page, in order. The test must run two directories below the repository root. It fails
// if the page has fewer than least.
func Files(t *testing.T, name string, least int) []string {
	t.Helper()
	page, err := doccode.Read("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	out := page.Named(name)
	if len(out) < least {
		t.Fatalf("docs/configuration.md has %d blocks for %s, want %d at least", len(out), name, least)
	}
	return out
}
