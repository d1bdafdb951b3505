// Package haproxy translates the configuration of HAProxy into a distributor's.
//
// Deprecated: run drover import haproxy instead.
package haproxy

import (
	//lint:ignore SA1019 deprecated together
	"github.com/drover-lb/drover/controller/importer/site"
	"github.com/drover-lb/drover/internal/importer/haproxy"
)

// Read translates the file or directory at path.
func Read(path string) (*site.Site, error) { return site.Convert(haproxy.Read(path)) }
