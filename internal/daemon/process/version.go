package process

import "github.com/drover-lb/drover/internal/version"

// Version returns the release, or the module's version or commit.
func Version() string { return version.Version }
