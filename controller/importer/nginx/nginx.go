// Package nginx translates the configuration of nginx into a distributor's.
//
// Deprecated: run drover import nginx instead.
package nginx

import (
	//lint:ignore SA1019 deprecated together
	"github.com/drover-lb/drover/controller/importer/site"
	"github.com/drover-lb/drover/internal/importer/nginx"
)

// Read translates the file or directory at path.
func Read(path string) (*site.Site, error) { return site.Convert(nginx.Read(path)) }
