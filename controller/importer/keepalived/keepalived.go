// Package keepalived translates the configuration of keepalived into a specification.
//
// Deprecated: run drover import keepalived instead.
package keepalived

import (
	"errors"

	"github.com/drover-lb/drover/controller/importer"
	"github.com/drover-lb/drover/internal/importer/keepalived"
)

// Place is a line of a source file.
type Place = importer.Place

// Options identify the host whose configuration is imported.
type Options keepalived.Options

// Error is a syntax error in the source.
type Error keepalived.Error

func (e *Error) Error() string { return (*keepalived.Error)(e).Error() }

// Node is a directive with its block.
type Node struct {
	At       Place
	Words    []string
	Block    []*Node
	HasBlock bool
}

func (n *Node) String() string {
	return (&keepalived.Node{Words: n.Words, HasBlock: n.HasBlock}).String()
}

// Read translates a configuration with all included files.
func Read(path string, o Options) (*importer.Result, error) {
	result, err := keepalived.Read(path, keepalived.Options(o))
	if syntax := (*keepalived.Error)(nil); errors.As(err, &syntax) {
		return result, (*Error)(syntax)
	}
	return result, err
}
