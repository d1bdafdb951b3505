// Package ldirectord translates the configuration of ldirectord into a specification.
//
// Deprecated: run drover import ldirectord instead.
package ldirectord

import (
	"github.com/drover-lb/drover/controller/importer"
	"github.com/drover-lb/drover/internal/importer/ldirectord"
)

// Read translates the file at path.
func Read(path string) (*importer.Result, error) { return ldirectord.Read(path) }
