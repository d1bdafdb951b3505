package version

import (
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestOf(t *testing.T) {
	for module, want := range map[string]string{
		"v0.2.0":                             "0.2.0",
		"v0.2.0+dirty":                       "0.2.0+dirty",
		"v0.0.0-20261224023340-0f3fd5f35c7c": Release + "-0f3fd5f35c7c",
		"v0.2.1-0.20261224023340-0f3fd5f35c7c+dirty": Release + "-0f3fd5f35c7c+dirty",
		"(devel)": Release,
		"":        Release,
	} {
		if got := of(&debug.BuildInfo{Main: debug.Module{Version: module}}); got != want {
			t.Errorf("%q: %q, want %q", module, got, want)
		}
	}
}

// Packages take their version from the changelog.
func TestReleaseIsThatOfTheChangelog(t *testing.T) {
	if m := regexp.MustCompile(`(?m)^## ([0-9.]+)`).FindStringSubmatch(filetest.Read(t, "../../CHANGELOG.md")); m == nil || m[1] != Release {
		t.Errorf("CHANGELOG.md begins with version %q, and Release is %q", m, Release)
	}
}
