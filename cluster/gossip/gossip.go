package gossip

import (
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/version"
)

// NewNode creates the cluster node of a daemon. It does not use the network before it runs.
func NewNode(o *clusterconf.Options, role cluster.Role, log *slog.Logger, reg prometheus.Registerer) (*cluster.Node, error) {
	return cluster.New(Options(o, role, log, reg))
}

// DistributorOptions configures the cluster node of a distributor, which is a witness without a vote.
func DistributorOptions(o *clusterconf.Options, log *slog.Logger, reg prometheus.Registerer) cluster.Options {
	out := Options(o, cluster.Witness, log, reg)
	out.Meta[0] |= isDistributor
	return out
}

// Options configures the cluster node of a daemon.
func Options(o *clusterconf.Options, role cluster.Role, log *slog.Logger, reg prometheus.Registerer) cluster.Options {
	seeds := make([]string, 0, len(o.Voters)+len(o.Join))
	for _, v := range o.Voters {
		if v.Name != o.Name {
			seeds = append(seeds, v.Address.String())
		}
	}
	for _, a := range o.Join {
		seeds = append(seeds, a.String())
	}
	built := version.Version
	timing := cluster.DefaultTiming()
	if role != cluster.Director {
		timing = cluster.QuietTiming()
	}
	out := cluster.Options{
		Timing:   timing,
		Name:     o.Name,
		Role:     role,
		Label:    o.Label,
		Bind:     o.Address,
		KeyFile:  o.KeyFile,
		Seeds:    seeds,
		Version:  built[:min(len(built), cluster.MaxVersion)],
		Meta:     []byte{memberLifeCycle},
		Log:      log, // the node adds its component
		Registry: reg,
		RoleName: roleName,
	}
	if o.Standalone {
		out.Insecure, out.Transport = true, cluster.Isolated()
		const idle = 10 * time.Second // there is nobody to probe or to inform
		t := &out.Timing
		t.ProbeInterval, t.GossipInterval, t.PushPullInterval, t.ReconnectInterval = idle, idle, idle, idle
	}
	return out
}

// firstEpoch is the start of the epoch counter: epochs are at least the seconds since then.
var firstEpoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// NewKeeper creates the keeper of a node's leases. epoch is the largest epoch known to have been used. Config,
// Send and Silent of opts are set by NewKeeper, except Config.Identity. If opts has Listed, the caller must call [PublishVoters] there.
//
// A voter stores its grants and the voters in force in dataDir. If that is "", leases have the configured length, and the voters in the
// files must not change.
func NewKeeper(o *clusterconf.Options, node *cluster.Node, candidate bool, epoch uint64, dataDir string, log *slog.Logger,
	opts lease.Options) (*lease.Keeper, error) {
	var seed [16]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return nil, err
	}
	mode := election.LeaseMode
	if o.Mode == clusterconf.Priority {
		mode = election.PriorityMode
	}
	candidates := o.Directors()
	if candidate && !slices.Contains(candidates, o.Name) { // it is being removed
		candidates = append(candidates, o.Name)
	}
	opts.Config = election.Config{
		Identity:     opts.Config.Identity,
		Existing:     o.Existing,
		Self:         o.Name,
		Candidate:    candidate,
		Voters:       o.Names(),
		Candidates:   candidates,
		Groups:       o.Groups,
		Lease:        o.Lease,
		Longest:      o.LongestLease,
		Keep:         o.KeepWithoutMajority,
		Priority:     o.Priority,
		PreemptDelay: preemptDelay(o),
		Incarnation:  binary.BigEndian.Uint64(seed[:]) | 1,
		Seed:         binary.BigEndian.Uint64(seed[8:]),
		Epoch:        max(epoch, uint64(max(time.Since(firstEpoch)/time.Second, 1))),
		Mode:         mode,
	}
	opts.Log = log.With("component", "election")
	opts.Send = func(to string, message []byte) {
		addr, _ := o.Voter(to)
		if err := node.Send(to, addr, KindLease, message); err != nil {
			log.Debug("failed to send a message of the election", "to", to, "error", err)
		}
	}
	opts.Silent = func(silent bool) {
		if err := SilentRecord.Publish(node, silent); err != nil {
			log.Warn("failed to announce whether this node votes", "error", err)
		}
	}
	if dataDir != "" {
		notes, err := lease.OpenNotes(dataDir, o.Name) // in any mode, so that the note of a shutdown never outlasts a start
		if err != nil {
			log.Warn("leases stay as short as configured, however busy this machine is", "error", err)
		}
		if mode == election.LeaseMode {
			opts.Notes, opts.Voters = notes, openVoters(o, dataDir, opts.Log)
			opts.Config.Incarnation = election.Incarnation(binary.BigEndian.Uint32(seed[:]))
		}
	}
	if opts.Listed == nil {
		opts.Listed = func(m lease.Membership) {
			if err := PublishVoters(node, o, m, nil); err != nil {
				log.Warn("failed to announce the voters in force", "error", err)
			}
		}
	}
	k, err := lease.New(opts)
	if err != nil {
		return nil, err
	}
	if mode == election.LeaseMode {
		if err := PublishVoters(node, o, k.Membership(), nil); err != nil {
			return nil, err
		}
	}
	node.Handle(KindLease, k.Deliver)
	return k, nil
}

// minPreemptDelay is the time in which a director that has just started reports to the election whether it must wait: for the results
// of its checks, or for the connections of the active one.
const minPreemptDelay = 250 * time.Millisecond

// preemptDelay returns how long a director must be eligible before it preempts; negative if it never does.
func preemptDelay(o *clusterconf.Options) time.Duration {
	if o.PreemptDelay < 0 {
		return o.PreemptDelay
	}
	return max(o.PreemptDelay, minPreemptDelay)
}
