package server

import (
	"context"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
)

// newClientMonitor returns the monitor of handshakes and echoes, and adds it to the metrics.
func (d *wiring) newClientMonitor() *clientwatch.Monitor {
	m := clientwatch.New(clientwatch.Options{
		Node:        d.director.Node,
		Served:      d.director.Served,
		Health:      d.health,
		Status:      d.director.Controller.BriefStatus,
		Timeouts:    d.kernel.Timeouts,
		Table:       d.kernel.Services,
		Connections: d.director.Controller.EachConnection,
		Settings:    func() *spec.Options { return &d.director.Specification.Own().Director },
		Refuses:     d.filters.clients.Refuses,
		Replied:     d.served.Add,
		Clustered:   !d.director.Settings.Standalone,
		Log:         d.Log.With("component", "clients"),
	})
	d.registry.MustRegister(m)
	return m
}

// watchFirstClients starts to sample connections before a standalone director takes its VIPs, because no election delays its first clients.
func (d *wiring) watchFirstClients(context.Context) {
	if d.file.Cluster == nil {
		d.clients.Watch()
	}
}
