package arp

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/wakeup"
)

// watchRetry is the pause before a Watcher tries to listen on an interface again.
const watchRetry = time.Second

// maxFrame limits how much of a frame is read, in bytes.
const maxFrame = 2048

// maxConflicts limits how many different claimants a Watcher distinguishes.
const maxConflicts = 1024

// Conflict is a MAC of another host that claims a watched address.
type Conflict struct {
	Interface string
	Addr      netip.Addr
	MAC       frame.MAC
	First     time.Time
	Last      time.Time
	Count     uint64     // frames
	Kind      frame.Kind // of the last frame
}

// Watcher detects other hosts that claim addresses of this one (RFC 5227, section 2.4). Its methods are safe for concurrent
// use.
type Watcher struct {
	// Observe, if not nil, is called before notify, and also for claims that are only ready. It may be called for other addresses. It must
	// be set before Run, and return quickly.
	Observe func(c Claim, mac frame.MAC, kind frame.Kind)

	log    *slog.Logger
	notify func(Conflict)
	wake   chan struct{} // capacity 1

	mu     sync.Mutex // guards everything below
	claims map[Claim]struct{}
	ready  []Claim // additional claims with an open socket
	found  map[conflictKey]*Conflict
}

type conflictKey struct {
	Claim
	mac frame.MAC
}

// NewWatcher returns a Watcher that calls notify for each frame in which another host claims a watched
// address. notify must return quickly and must not call the Watcher. A nil logger disables the log.
func NewWatcher(log *slog.Logger, notify func(Conflict)) *Watcher {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if notify == nil {
		notify = func(Conflict) {}
	}
	return &Watcher{log: log, notify: notify, wake: make(chan struct{}, 1), claims: make(map[Claim]struct{}), found: make(map[conflictKey]*Conflict)}
}

// Set replaces the set of watched claims, and clears the known conflicts. Claims in ready may be watched later. The kernel already listens
// for them, so that a failover neither creates nor frees sockets and filters, which would block in the kernel.
func (w *Watcher) Set(claims, ready []Claim) {
	w.mu.Lock()
	w.ready = slices.Clone(ready)
	clear(w.claims)
	for _, c := range claims {
		w.claims[c] = struct{}{}
	}
	maps.DeleteFunc(w.found, func(k conflictKey, _ *Conflict) bool {
		_, still := w.claims[k.Claim]
		return !still
	})
	w.mu.Unlock()
	wakeup.Signal(w.wake)
}

// Conflicts returns the hosts that have claimed watched addresses since these have been watched, latest first.
func (w *Watcher) Conflicts() []Conflict {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make([]Conflict, 0, len(w.found))
	for _, c := range w.found {
		out = append(out, *c)
	}
	slices.SortFunc(out, func(a, b Conflict) int { return b.Last.Compare(a.Last) })
	return out
}

// socketID identifies a socket: the interface and protocol on which it listens for claims.
type socketID struct {
	name  string // of the interface
	proto frame.EtherType
}

// listener is an open socket.
type listener struct {
	*packet.Conn
	mac  frame.MAC
	for4 []netip.Addr // addresses in the filter
}

// listeners has the sockets of a running [Watcher].
type listeners struct {
	w      *Watcher
	open   map[socketID]*listener
	logged map[socketID]string // last logged reason why a socket could not be opened
	lost   chan socketID       // sockets whose reader has ended
	group  sync.WaitGroup      // the readers
}

// Run listens until ctx ends, and then returns nil. If it cannot listen on an interface, it retries. All sockets are opened by the calling
// goroutine, and therefore in its network namespace.
func (w *Watcher) Run(ctx context.Context) error {
	s := listeners{w: w, open: make(map[socketID]*listener), logged: make(map[socketID]string), lost: make(chan socketID)}
	defer s.group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	retry := time.NewTimer(0)
	defer retry.Stop()
	for {
		wanted := w.wanted()
		for e, conn := range s.open {
			if wanted[e] == nil {
				conn.Close() // ends its reader, which reports that
			}
		}
		for e, addrs := range wanted {
			if conn := s.open[e]; conn != nil {
				s.refilter(e, conn, addrs)
			} else if !s.listen(ctx, e, addrs) {
				retry.Reset(watchRetry)
			}
		}
		select {
		case <-ctx.Done():
			for _, conn := range s.open {
				conn.Close()
			}
			return nil
		case <-w.wake:
		case <-retry.C:
		case e := <-s.lost: // the interface is down or removed, or is no longer watched
			s.open[e].Close()
			delete(s.open, e)
			retry.Reset(watchRetry)
		}
	}
}

// wanted returns the addresses to listen for, sorted, for each socket.
func (w *Watcher) wanted() map[socketID][]netip.Addr {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make(map[socketID][]netip.Addr)
	for _, c := range slices.AppendSeq(slices.Clone(w.ready), maps.Keys(w.claims)) {
		e := socketID{c.Interface, frame.TypeIPv6}
		if c.Addr.Is4() {
			e.proto = frame.TypeARP
		}
		out[e] = append(out[e], c.Addr)
	}
	for e, addrs := range out {
		slices.SortFunc(addrs, netip.Addr.Compare)
		out[e] = slices.Compact(addrs)
	}
	return out
}

// refilter changes the addresses for which an open socket listens.
func (s *listeners) refilter(e socketID, conn *listener, addrs []netip.Addr) {
	if e.proto != frame.TypeARP || slices.Equal(conn.for4, addrs) {
		return
	}
	if err := conn.SetBPF(othersFilter(conn.mac, addrs)); err != nil {
		s.w.log.Debug("failed to replace the socket filter; reopening the socket", "interface", e.name, "error", err)
		conn.Close()
		return
	}
	conn.for4 = addrs
}

// listen opens a socket and reads from it until it is closed. It reports whether that succeeded.
func (s *listeners) listen(ctx context.Context, e socketID, addrs []netip.Addr) bool {
	conn, mac, err := openListener(e.name, e.proto, addrs)
	if err != nil {
		if s.logged[e] != err.Error() {
			s.logged[e] = err.Error()
			s.w.log.Warn("failed to watch for address conflicts; retrying", "interface", e.name, "error", err)
		}
		return false
	}
	delete(s.logged, e)
	s.open[e] = &listener{conn, mac, addrs}
	s.group.Go(func() {
		s.w.read(conn, e.name, mac)
		select {
		case s.lost <- e:
		case <-ctx.Done():
		}
	})
	return true
}

// openListener opens a socket for the frames of one protocol that can contain claims; for ARP, only claims of addrs.
func openListener(name string, proto frame.EtherType, addrs []netip.Addr) (*packet.Conn, frame.MAC, error) {
	ifi, err := hostaddr.Interface(name)
	if err != nil {
		return nil, frame.MAC{}, err
	}
	mac, ok := frame.Ethernet(ifi)
	if !ok {
		return nil, mac, errNotEthernet
	}
	filter, _ := claimFilter(netip.IPv6Unspecified())
	if proto == frame.TypeARP {
		filter = othersFilter(mac, addrs)
	}
	conn, err := openSocket(ifi, proto, filter)
	return conn, mac, err
}

// maxFiltered limits the number of addresses in a filter. With more addresses, every frame is checked in user space. Two filters must fit
// into net.core.optmem_max of a socket, because the kernel allocates the new one before it frees the old one.
const maxFiltered = 256

// othersFilter makes the kernel drop ARP frames unless a host other than own claims one of addrs. That drops almost all frames. In
// particular, the requests of a whole network must not wake this process.
func othersFilter(own frame.MAC, addrs []netip.Addr) []bpf.RawInstruction {
	const senderMAC, senderIP = frame.HeaderLen + 8, frame.HeaderLen + 14
	ret := func(n uint32) bpf.Instruction { return bpf.RetConstant{Val: n} }
	prog := []bpf.Instruction{
		bpf.LoadAbsolute{Off: senderMAC, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(own[:4]), SkipTrue: 3},
		bpf.LoadAbsolute{Off: senderMAC + 4, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(binary.BigEndian.Uint16(own[4:])), SkipTrue: 1},
		ret(0),
		bpf.LoadAbsolute{Off: senderIP, Size: 4},
	}
	if len(addrs) > maxFiltered {
		prog = append(prog, ret(maxFrame))
		addrs = nil
	}
	for _, a := range addrs {
		b := a.As4()
		prog = append(prog, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(b[:]), SkipTrue: 1}, ret(maxFrame))
	}
	raw, err := bpf.Assemble(append(prog, ret(0)))
	if err != nil {
		panic(fmt.Sprintf("arp: %v", err))
	}
	return raw
}

// read processes frames until the socket fails or is closed.
func (w *Watcher) read(conn *packet.Conn, name string, own frame.MAC) {
	buf := make([]byte, maxFrame)
	for {
		n, _, err := conn.ReadFrom(buf)
		if err != nil {
			return
		}
		if c, ok := frame.ParseClaim(buf[:n]); ok && c.MAC != own {
			w.claimed(Claim{Interface: name, Addr: c.Addr}, c.MAC, c.Kind)
		}
	}
}

// claimed records that mac claims c, if c is watched.
func (w *Watcher) claimed(c Claim, mac frame.MAC, kind frame.Kind) {
	if w.Observe != nil {
		w.Observe(c, mac, kind)
	}
	w.mu.Lock()
	if _, watched := w.claims[c]; !watched {
		w.mu.Unlock()
		return
	}
	k := conflictKey{c, mac}
	x := w.found[k]
	if x == nil {
		if len(w.found) == maxConflicts {
			w.mu.Unlock()
			return
		}
		x = &Conflict{Interface: c.Interface, Addr: c.Addr, MAC: mac, First: time.Now()}
		w.found[k] = x
	}
	x.Count++
	x.Last, x.Kind = time.Now(), kind
	told := *x
	w.mu.Unlock()
	w.notify(told)
}
