package server

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/admission/flood"
	"github.com/drover-lb/drover/controller/bans"
	"github.com/drover-lb/drover/controller/observe/clienttable"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/memlimit"
	"github.com/drover-lb/drover/internal/wakeup"
)

// addressesRecord has the addresses from which a director may send checks and echoes.
const addressesRecord gossip.Record[[]netip.Addr] = "addresses"

const (
	maxAddresses    = 256
	addressInterval = 10 * time.Second
)

// openBans reads the stored bans. The other directors have those that a damaged file has lost.
func (d *wiring) openBans() *bans.Store {
	store, err := bans.Open(d.DataDir)
	if err != nil {
		d.events.Add(slog.LevelError, notifyconf.Ban, "failed to read the stored bans: %v", err)
	}
	return store
}

// buildClients builds the parts that ban, find and limit clients.
func (d *wiring) buildClients() {
	dir, table, root := d.director, clienttable.NewTable(), os.DirFS("/")
	served := func() *spec.Spec { return dir.Served.Load().Spec }
	synced := dir.Settings.Sync.Enabled && !dir.Settings.Standalone
	d.bans = bans.New(bans.Options{Store: d.banStore, Node: dir.Node, Directors: dir.Membership.Directors, Peers: dir.Membership.Peers,
		Supported:     func(force bool) error { return dir.Supports(speckeys.Bans, force) },
		Specification: served, Log: d.Log.With("component", "bans"),
		Event: func(text string) { d.events.Add(slog.LevelInfo, notifyconf.Ban, "%s", text) }})
	d.connected = clienttable.New(clienttable.Options{Table: table, Services: d.kernel.Services, Specification: served,
		Receives: dir.Controller.Receives, Node: dir.Node, Directors: dir.Membership.Directors, Peers: dir.Membership.Peers, Synced: synced})
	copies := dir.Membership.Peers
	if !synced {
		copies = func() []string { return nil }
	}
	d.served = new(flood.Served)
	d.flood = flood.New(flood.Options{Kernel: d.kernel, Filter: d.filters.clients, Served: d.served, Connections: table.Each,
		Memory: func() memlimit.Host { return memlimit.OfHost(root) }, Specification: served, Receives: dir.Controller.Receives,
		Node: dir.Node, Copies: copies, Log: d.Log})
}

// shareAddresses passes the addresses of all directors to the filters for clients, until ctx ends.
func (d *wiring) shareAddresses(ctx context.Context) {
	node := d.director.Node
	records, stop := node.WatchRecords(addressesRecord.Key())
	defer stop()
	tick := wakeup.NewTicker(addressInterval)
	defer tick.Stop()
	for {
		prefixes, _ := hostaddr.Prefixes() // after an error, the next tick tries again
		vips := d.director.Served.Load().Spec.Addresses()
		var all []netip.Addr
		for _, p := range prefixes {
			if a := p.Addr(); a.IsGlobalUnicast() && !vips[a] && len(all) < maxAddresses {
				all = append(all, a)
			}
		}
		slices.SortFunc(all, netip.Addr.Compare)
		if err := addressesRecord.Publish(node, all); err != nil {
			d.Log.Warn("failed to publish the addresses of this director", "error", err)
		}
		directors := d.director.Membership.Directors()
		for r, addresses := range addressesRecord.All(node) {
			if r.Node != node.Name() && slices.Contains(directors, r.Node) {
				all = append(all, *addresses...)
			}
		}
		d.filters.clients.SetDirectors(all)
		select {
		case <-ctx.Done():
			return
		case <-records:
		case <-tick.C:
		}
	}
}
