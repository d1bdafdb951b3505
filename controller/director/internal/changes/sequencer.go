// Package changes validates, reviews and orders changes of the specification and its sources.
package changes

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/keygate"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Options are the dependencies of a [Sequencer].
type Options struct {
	Settings *clusterconf.Options
	Node     *cluster.Node
	Peers    *peers.Peers
	Keys     *keygate.Gate
	Path     string                                             // of this director's file
	Health   *health.Engine                                     // nil: no server has results
	Event    func(level slog.Level, format string, args ...any) // must not block

	// Leader is [store.Follower.Leader].
	Leader func(ctx context.Context, wait bool) (name string, epoch uint64, err error)
	Paths  func() (*spec.Spec, []directorstatus.PathStatus) // [controller.Controller.Paths]

	Members       func() []spec.Member               // of all pools
	EmptyPools    func(*spec.Spec) map[string]string // pools without members, with explanations
	SyncConflicts func(*spec.File) []string          // [spec.File.SyncConflicts] with the members of pools

	MissingForNAT6 func() []string // of this director; see [gossip.Director]

	// DryRun returns the changes that a specification would make to the IPVS table.
	DryRun func(context.Context, *spec.Spec) (json.RawMessage, error)
	// InUse returns the claimed addresses that other hosts use. If it is nil, only the addresses of nodes and routers are checked.
	InUse func(context.Context, []arp.Claim) map[netip.Addr]string
}

// Sequencer makes one change at a time while this director is active, and otherwise forwards changes to the active one.
type Sequencer struct {
	o     Options
	store *store.Store
	turn  chan struct{} // holds a token while a change is validated and replicated
}

// New returns the sequencer of a store, and registers it for forwarded changes. The node must not run yet.
func New(st *store.Store, o Options) *Sequencer {
	s := &Sequencer{o: o, store: st, turn: make(chan struct{}, 1)}
	if st.Editable() {
		forwardCall(gossip.KindChange).Serve(o.Node, s.serveForwarded)
		forwardCall(gossip.KindSourceChange).Serve(o.Node, s.serveForwarded)
	}
	return s
}
