// Package ipvsadm translates an IPVS table into a specification.
//
// Deprecated: run drover import ipvsadm instead.
package ipvsadm

import (
	"io"

	"github.com/drover-lb/drover/controller/importer"
	"github.com/drover-lb/drover/internal/importer/ipvsadm"
	"github.com/drover-lb/drover/ipvs"
)

// Read translates the output of ipvsadm, or a script that calls it.
func Read(r io.Reader, name string) (*importer.Result, error) { return ipvsadm.Read(r, name) }

// Table translates the table of a kernel.
func Table(table []ipvs.ServiceEntry, host string) *importer.Result {
	return ipvsadm.Table(table, host)
}
