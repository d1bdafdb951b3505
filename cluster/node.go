package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

var (
	// ErrNotRunning is returned before Run and after it has ended.
	ErrNotRunning = errors.New("the cluster's node is not running")
	// ErrNameTaken means that another node used this node's name first.
	ErrNameTaken = errors.New("the name of this node is taken")
	// ErrUnknownMember means that no member has that name.
	ErrUnknownMember = errors.New("no such member")
	// ErrRestarted means that the receiver of a request has restarted since. Its response, if there was one, is lost.
	ErrRestarted = errors.New("the node has restarted in the meantime")
)

const (
	stopBound    = 3 * time.Second // wait for handlers when Run ends
	forgottenFor = time.Hour
	joinAtOnce   = 8 // addresses that are tried concurrently
)

type forgotten struct {
	epoch uint64 // records up to this epoch are ignored
	until time.Time
}

// Node is a node of the cluster. All methods are safe for concurrent use.
type Node struct {
	opt     Options
	log     *slog.Logger
	metrics *metrics
	ready   chan struct{}
	onWait  func(error)      // not modified after Run
	sockets *socketTransport // opened by Listen; nil: by Run

	refusals refusals

	keys   *ring
	format packetFormat
	alive  atomic.Int64 // members, at least 1

	ml        atomic.Pointer[memberlist.Memberlist]
	running   context.Context // of Run; set before ml
	transport *meter          // likewise

	began         atomic.Pointer[time.Time] // when memberlist started its tickers
	started       atomic.Bool
	handlers      map[byte]*handler    // not modified after Run
	serve         map[byte]RequestFunc // not modified after Run
	requests      *queue[request]      // to this node
	streams       chan struct{}        // limits concurrent reliable messages: see awaitStream
	serverStreams chan struct{}        // likewise
	large         chan struct{}        // capacity 1: wakes the sender of large records
	announceWake  chan struct{}        // capacity 1: wakes repeatAnnouncements
	joins         chan netip.AddrPort  // capacity joinAtOnce: see Join
	gossiped      *memberlist.TransmitLimitedQueue
	pending       *pending

	onMembers, onRecords watchers
	count                atomic.Uint64 // number of the last message

	mu            sync.Mutex // guards everything below; must not be held across blocking calls
	start         uint64     // of this Run, in the metadata
	epoch         uint64     // in messages and records; start, or higher if other nodes remember a later one
	counter       uint64     // of the last record
	address       netip.AddrPort
	members       map[string]*Member
	memberChanges uint64               // see Revision
	gone          map[string]time.Time // since when a node, member or not, has not been alive
	forgotten     map[string]forgotten
	senders       map[string]*sender
	records       *recordSet
	dirty         map[string]bool          // keys of own records that are too large for gossip and have not been sent
	announcements map[string]*announcement // own records that are being announced, by key
	states        [Failed + 1]int          // members by state
	directors     int                      // live directors, without this node
	conflicts     map[netip.AddrPort]*Conflict
	mutedUntil    time.Time
	claim         nameClaim
}

type handler struct {
	fn    func(from string, payload []byte)
	queue *queue[message]
}

// New validates the options and creates a node. It neither uses the network nor starts goroutines.
func New(opt Options) (*Node, error) {
	if err := opt.check(); err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	m, err := newMetrics(opt.Registry)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	keys, err := newKeyring(opt.Keys, opt.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	header, err := memberlist.AddLabelHeaderToPacket(nil, opt.Label)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	n := &Node{
		format: packetFormat{label: []byte(opt.Label), header: header, keys: keys},
		opt:    opt, log: opt.Log.With("component", "cluster"), metrics: m, keys: keys, ready: make(chan struct{}), onWait: func(error) {},
		handlers: make(map[byte]*handler), serve: make(map[byte]RequestFunc),
		requests: newQueue(func(r request) int { return len(r.payload) }),
		streams:  make(chan struct{}, maxSends), serverStreams: make(chan struct{}, maxSends),
		large: make(chan struct{}, 1), announceWake: make(chan struct{}, 1), pending: newPending(),
		members: make(map[string]*Member), gone: make(map[string]time.Time), forgotten: make(map[string]forgotten),
		senders: make(map[string]*sender), records: newRecordSet(), dirty: make(map[string]bool), announcements: make(map[string]*announcement),
		conflicts: make(map[netip.AddrPort]*Conflict), joins: make(chan netip.AddrPort, joinAtOnce),
	}
	n.alive.Store(1)
	n.began.Store(new(time.Now()))
	n.start = uint64(opt.now().UnixNano())
	n.epoch = n.start
	n.gossiped = &memberlist.TransmitLimitedQueue{RetransmitMult: retransmitMult, NumNodes: func() int { return int(n.alive.Load()) }}
	n.serve[kindKeys] = n.serveKeys
	return n, nil
}

// String identifies the node in logs.
func (n *Node) String() string { return "cluster node " + n.opt.Name }

// Name returns the name of this node.
func (n *Node) Name() string { return n.opt.Name }

// Ready returns a channel that is closed once the node listens.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Uptime returns how long the node has listened; before that, the time since New. It gossips and probes at multiples of the intervals in
// [Timing].
func (n *Node) Uptime() time.Duration { return time.Since(*n.began.Load()) }

// Address returns the address at which others reach this node. It is valid once Ready is closed.
func (n *Node) Address() netip.AddrPort {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.address
}

// Handle registers fn for messages of a kind, from both Send and SendReliable. fn is called for one message at a time,
// in a goroutine of its own. Messages are queued, up to 1,024 and 32 MiB; if the queue is full, the oldest are dropped and
// counted. fn may keep the payload, and must return soon after Run's context ends. Handle panics if the kind is
// reserved or already has a handler, and after Run.
func (n *Node) Handle(kind byte, fn func(from string, payload []byte)) {
	if kind >= ReservedKind || n.handlers[kind] != nil || n.started.Load() {
		panic(fmt.Sprintf("cluster: Handle of kind %d: reserved, handled already, or after Run", kind))
	}
	n.handlers[kind] = &handler{fn: fn, queue: newQueue(func(m message) int { return len(m.payload) })}
}

// retransmitMult times log10 of the number of nodes is how often each node forwards a message. With memberlist's
// default of 4, one in a hundred such messages does not reach every node in a cluster of six.
const retransmitMult = 6

func (n *Node) config(t memberlist.NodeAwareTransport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	tm := &n.opt.Timing
	c.Name, c.Label, c.Transport = n.opt.Name, n.opt.Label, t
	c.BindAddr, c.BindPort = n.opt.Bind.Addr().String(), int(n.opt.Bind.Port())
	c.AdvertiseAddr, c.AdvertisePort = "", 0 // determined by the transport
	if n.opt.Advertise.IsValid() {
		c.AdvertiseAddr, c.AdvertisePort = n.opt.Advertise.Addr().String(), int(n.opt.Advertise.Port())
	}
	c.ProbeInterval, c.ProbeTimeout, c.SuspicionMult = tm.ProbeInterval, tm.ProbeTimeout, tm.SuspicionMult
	// With the default of 6, a failed member has been observed to remain alive for 20 s if one node missed a broadcast.
	c.SuspicionMaxTimeoutMult = 2
	c.RetransmitMult = retransmitMult
	c.GossipInterval, c.PushPullInterval = tm.GossipInterval, tm.PushPullInterval
	c.GossipToTheDeadTime, c.DeadNodeReclaimTime = tm.GossipToTheDeadTime, tm.DeadNodeReclaimTime
	c.TCPTimeout = tm.StreamTimeout
	c.EnableCompression = false // LZW costs time and saves little on small or encrypted data
	c.RequireNodeNames = false
	c.Keyring = n.keys.ring
	c.Delegate, c.Events, c.Alive, c.Conflict = gossip{n}, gossip{n}, gossip{n}, gossip{n}
	c.Logger = log.New(newLogAdapter(n.log, n.metrics, n.opt.now, &n.refusals), "", 0)
	return c
}

// Run listens as soon as the address of the node is available, keeps joining the seeds, and serves until ctx ends. It then
// announces that the node leaves, within LeaveTimeout, and returns nil. It may be called only once.
func (n *Node) Run(ctx context.Context) error {
	if n.started.Swap(true) {
		return errors.New("cluster: Run was called before")
	}
	inner := n.opt.Transport
	if inner == nil {
		t, err := n.bind(ctx)
		if err != nil {
			return fmt.Errorf("cluster: %w", err)
		}
		if t == nil {
			return nil
		}
		t.start(n.newDatagramFilter())
		inner = t
	}
	t := newMeter(inner, n.metrics, n.opt.Timing.StreamTimeout)
	if n.opt.Transport != nil {
		t.filterPackets(n.newDatagramFilter())
	}
	cfg := n.config(t)
	defer cfg.Logger.SetOutput(io.Discard) // memberlist does not wait for its goroutines, which would log after Run has returned
	ip, port, err := t.FinalAdvertiseAddr(cfg.AdvertiseAddr, cfg.AdvertisePort)
	if err != nil {
		_ = t.Shutdown()
		return fmt.Errorf("cluster: %w", err)
	}
	cfg.BindPort = port
	a, _ := netip.AddrFromSlice(ip)
	n.mu.Lock()
	n.address = netip.AddrPortFrom(a.Unmap(), uint16(port))
	n.mu.Unlock()

	// This context continues after ctx ends, so that the departure is still announced and acknowledged.
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	n.running, n.transport = serving, t
	ml, err := memberlist.Create(cfg)
	if err != nil {
		_ = t.Shutdown()
		return fmt.Errorf("cluster: failed to start: %w", err)
	}
	n.began.Store(new(time.Now()))
	n.ml.Store(ml)
	close(n.ready)

	var wg sync.WaitGroup
	for kind, h := range n.handlers {
		wg.Go(func() { n.handle(serving, kind, h) })
	}
	for range maxServing {
		wg.Go(func() { n.serveRequests(serving) })
	}
	wg.Go(func() { n.sendLarge(serving) })
	wg.Go(func() { n.repeatAnnouncements(serving) })
	n.join(ctx, ml, &wg)

	n.leave(ml)
	stop()
	n.ml.Store(nil)
	err = ml.Shutdown()
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(stopBound):
		err = errors.Join(err, fmt.Errorf("cluster: a handler did not return within %s", stopBound))
	}
	return err
}

func (n *Node) handle(ctx context.Context, _ byte, h *handler) {
	for {
		m, ok := h.queue.pop(ctx)
		if !ok {
			return
		}
		h.fn(m.from, m.payload)
	}
}

// leave announces that this node leaves. It first publishes a record, because memberlist does not distinguish a member that left from one that failed.
func (n *Node) leave(ml *memberlist.Memberlist) {
	n.mu.Lock()
	if n.mutedLocked() != nil {
		n.mu.Unlock()
		return // the announcement would be attributed to the other node of this name
	}
	n.setLocked(leavingKey, entry{value: binary.BigEndian.AppendUint64(nil, n.start)})
	msg := n.encodeRecordsLocked([]recordID{{n.opt.Name, leavingKey}})
	var to []memberlist.Address
	for _, m := range n.members {
		if m.State == Alive && m.Name != n.opt.Name {
			to = append(to, memberlist.Address{Addr: m.Address.String(), Name: m.Name})
		}
	}
	n.mu.Unlock()
	for _, a := range to {
		_ = ml.SendToAddress(a, msg)
	}
	// Leave of memberlist 0.7.0 uses its own entry without checking that it exists.
	if !slices.ContainsFunc(ml.Members(), func(m *memberlist.Node) bool { return m.Name == n.opt.Name }) {
		n.log.Warn("cannot announce departure: memberlist does not list this node")
		return
	}
	if err := ml.Leave(n.opt.Timing.LeaveTimeout); err != nil {
		n.log.Warn("failed to announce departure", "err", err)
	}
}

// join keeps trying to reach seeds that are not live members, and one of the failed members, until ctx ends. In a large
// cluster, only directors and about 32 other nodes, chosen at random each time, try failed members: a member that returns must respond to all of them.
func (n *Node) join(ctx context.Context, ml *memberlist.Memberlist, wg *sync.WaitGroup) {
	gate := make(chan struct{}, joinAtOnce)
	var busy sync.Map // addresses that are being tried
	failing := false
	interval := n.opt.Timing.ReconnectInterval
	wait := min(interval, 200*time.Millisecond)
	var requested []netip.AddrPort
	for {
		targets, unresolved := n.targets(ctx)
		targets, requested = append(requested, targets...), nil
		if failing != (unresolved != nil) {
			failing = !failing
			if failing {
				n.log.Warn("failed to resolve a seed; retrying", "err", unresolved)
			}
		}
		for _, at := range targets {
			if _, loaded := busy.LoadOrStore(at, true); loaded {
				continue
			}
			select {
			case gate <- struct{}{}:
			default:
				busy.Delete(at)
				continue
			}
			wg.Go(func() {
				defer func() { busy.Delete(at); <-gate }()
				if _, err := ml.Join([]string{at.String()}); err != nil && ctx.Err() == nil {
					n.log.Debug("failed to join", "address", at, "err", err)
				}
			})
		}
		n.forget()
		// Jitter prevents nodes that started together from staying synchronized.
		select {
		case <-ctx.Done():
			return
		case at := <-n.joins:
			requested = append(requested, at)
		case <-time.After(wait - wait/8 + rand.N(wait/4)):
		}
		wait = min(2*wait, interval)
	}
}

// Join makes one attempt in the background to exchange the state with the node at an address, unless a member of that name is known. It
// does not block, and does nothing if several attempts are waiting: each exchange brings all members.
func (n *Node) Join(name string, at netip.AddrPort) {
	if _, known := n.Member(name); known || !at.IsValid() {
		return
	}
	select {
	case n.joins <- at:
	default:
	}
}

// targets returns the addresses to join.
func (n *Node) targets(ctx context.Context) (out []netip.AddrPort, err error) {
	n.mu.Lock()
	known := map[netip.AddrPort]bool{n.address: true}
	var gone, live []netip.AddrPort
	muted := n.mutedLocked() != nil
	for _, c := range n.conflicts {
		// The first node confirms the conflict even if the others have restarted, but it would yield to an earlier start.
		if muted && c.Muted && n.claim.yieldsTo == 0 {
			out = append(out, c.First)
		}
	}
	for _, m := range n.members {
		if m.State == Alive {
			known[m.Address] = true
			if m.Name != n.opt.Name {
				live = append(live, m.Address)
			}
		} else {
			gone = append(gone, m.Address)
		}
	}
	n.mu.Unlock()
	add := func(a netip.AddrPort) {
		if !known[a] && !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	for _, s := range n.opt.Seeds {
		host, port, _ := splitSeed(s)
		if a, err := netip.ParseAddr(host); err == nil {
			add(netip.AddrPortFrom(a.Unmap(), port))
			continue
		}
		// memberlist's own resolver would send every query to the first name server over TCP.
		rctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		addrs, rerr := net.DefaultResolver.LookupNetIP(rctx, "ip", host)
		cancel()
		if rerr != nil {
			err = errors.Join(err, rerr)
		}
		for _, a := range addrs {
			add(netip.AddrPortFrom(a.Unmap(), port))
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	if muted && len(live) > 0 {
		// An exchange with any member shows whether the first node with this name still exists.
		out = append(out, live[rand.IntN(len(live))])
	}
	if len(gone) > 0 && (n.opt.Role == Director || rand.Int64N(n.alive.Load()) < manyMembers) {
		add(gone[rand.IntN(len(gone))])
	}
	return out, err
}
