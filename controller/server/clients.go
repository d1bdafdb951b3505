package server

import (
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
)

// newClientMonitor returns the monitor of handshakes and echoes, and adds it to the metrics.
func (d *wiring) newClientMonitor(k hostKernel) *clientwatch.Monitor {
	m := clientwatch.New(clientwatch.Options{
		Node:        d.director.Node,
		Served:      d.director.Served,
		Health:      d.health,
		Status:      d.director.Controller.BriefStatus,
		Timeouts:    k.Timeouts,
		Table:       k.Services,
		Connections: d.director.Controller.EachConnection,
		Settings:    func() *spec.Options { return &d.director.Specification.Own().Director },
		Clustered:   !d.director.Settings.Standalone,
		Log:         d.Log.With("component", "clients"),
	})
	d.registry.MustRegister(m)
	return m
}
