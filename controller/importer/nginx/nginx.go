// Package nginx translates the configuration of nginx into a distributor's.
//
// Deprecated: run drover import nginx instead.
package nginx

import (
	"github.com/drover-lb/drover/internal/importer/nginx"
	"github.com/drover-lb/drover/internal/importer/site"
)

// Read translates the file or directory at path.
func Read(path string) (*site.Site, error) { return nginx.Read(path) }
