// Package keepalived translates the configuration of keepalived into a specification.
//
// Deprecated: run drover import keepalived instead.
package keepalived

import (
	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/internal/importer/keepalived"
)

type (
	// Error is a syntax error in the source.
	Error = keepalived.Error
	// Node is a directive with its block.
	Node = keepalived.Node
	// Options identify the host whose configuration is imported.
	Options = keepalived.Options
	// Place is a line of a source file.
	Place = importer.Place
)

// Read translates a configuration with all included files.
func Read(path string, o Options) (*importer.Result, error) { return keepalived.Read(path, o) }
