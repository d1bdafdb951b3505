// Package version provides the version of this build of Drover.
package version

import (
	"runtime/debug"
	"strings"

	"golang.org/x/mod/module"
)

// Release is the first version in CHANGELOG.md: the next release, or this one at its tag.
const Release = "0.11.0"

// Version is the version of this build: "0.11.0" for a release, and "0.11.0-" with the first 12 digits of the commit between releases.
// "+dirty" follows if files differed from the commit. The linker sets it (see the Makefile), or Go records it, as with `go install`.
var Version string

func init() {
	if Version != "" {
		return
	}
	Version = Release
	if info, ok := debug.ReadBuildInfo(); ok {
		Version = of(info)
	}
}

// of returns the version of the module.
func of(info *debug.BuildInfo) string {
	v, dirty := strings.CutSuffix(info.Main.Version, "+dirty")
	switch {
	case v == "" || v == "(devel)":
		v = Release
	case module.IsPseudoVersion(v):
		revision, err := module.PseudoVersionRev(v)
		if v = Release; err == nil {
			v += "-" + revision
		}
	default:
		v = strings.TrimPrefix(v, "v")
	}
	if dirty {
		v += "+dirty"
	}
	return v
}
