package events

import (
	"context"
	"log/slog"
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/notify"
	"github.com/drover-lb/drover/notify/sink"
)

// WatchCertificates returns a function that adds an event for each certificate of a distributor that will expire soon.
func (e *Log) WatchCertificates(n *cluster.Node) func(context.Context) {
	return func(ctx context.Context) { e.followCertificates(ctx, n) }
}

func (e *Log) followCertificates(ctx context.Context, n *cluster.Node) {
	changed, stop := n.WatchRecords(gossip.DistributorRecord.Key())
	defer stop()
	known := map[string][]string{} // by node
	for {
		for node, d := range gossip.DistributorRecord.Alive(n) {
			for _, text := range d.Certificates {
				if !slices.Contains(known[node], text) {
					e.Put(notify.Event{Level: slog.LevelWarn, Kind: sink.Health, Server: node, Text: node + ": " + text}, true)
				}
			}
			known[node] = d.Certificates
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
