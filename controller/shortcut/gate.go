package shortcut

import (
	"encoding/binary"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/ipvs"
)

// gate writes the deadlines of the services, and invalidates slots. Its methods make no system call that can block, and have taken effect
// when they return.
type gate struct {
	leased bool // VIPs other than anycast ones need a lease

	mu        sync.Mutex // guards the fields below, and writes to control
	control   *control   // nil while the shortcut is off
	suspended bool

	// A service is open if all three of these have it.
	services []service             // in the kernel's table
	served   map[netip.Addr]string // the VIPs that this director serves, with their groups
	approved map[ipvs.Key]uint16   // by the last refresh, with their indices
	// guarded has the groups of the fence. It can differ from served during a change; a VIP with two groups is closed.
	guarded       map[netip.Addr]string
	guardsAnycast bool

	open   map[string][]uint16      // the indices of the open services, by group
	leases map[string]time.Duration // their ends by group, on CLOCK_BOOTTIME; for anycast, until when the fence accepts packets
	alive  time.Duration            // until when the last review is valid
}

func newGate(leased bool) *gate { return &gate{leased: leased, leases: make(map[string]time.Duration)} }

// invalidate makes the next packet of each flow take the usual path.
func (g *gate) invalidate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.invalidateLocked()
}

func (g *gate) invalidateLocked() {
	switch {
	case g.control == nil:
	case g.suspended:
		g.control.since.Store(math.MaxUint64)
	default:
		g.control.since.Store(uint64(boottime.Now()))
	}
}

// suspend makes all packets take the usual path, or ends that. No earlier slot is valid afterwards.
func (g *gate) suspend(on bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.suspended = on
	g.invalidateLocked()
}

// connect closes all services in the current control, and continues with another, which may be nil.
func (g *gate) connect(c *control) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.approved = nil
	g.rebuild()
	g.control = c
}

func (g *gate) setServices(services []service) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Equal(services, g.services) {
		g.services = services
		g.rebuild()
	}
}

func (g *gate) setServed(served map[netip.Addr]string) (changed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if maps.Equal(served, g.served) {
		return false
	}
	g.served = served
	g.rebuild()
	return true
}

// serves reports whether this director serves a VIP.
func (g *gate) serves() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.served) > 0
}

// setGuarded sets the addresses of the fence with their groups.
func (g *gate) setGuarded(guarded map[netip.Addr]string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !maps.Equal(guarded, g.guarded) {
		g.guarded = maps.Clone(guarded)
		g.guardsAnycast = slices.Contains(slices.Collect(maps.Values(guarded)), controller.AnycastGroup)
		g.rebuild()
	}
}

func (g *gate) approve(approved map[ipvs.Key]uint16) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !maps.Equal(approved, g.approved) {
		g.approved = approved
		g.rebuild()
	}
}

// setLease sets the end of a group's lease; 0 if it has none.
func (g *gate) setLease(group string, until time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leases[group] = until
	if until == 0 {
		delete(g.leases, group)
	}
	g.writeDeadlines(group)
}

// limitLease is like setLease, but never extends a lease.
func (g *gate) limitLease(group string, until time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if until < g.leases[group] {
		g.leases[group] = until
		g.writeDeadlines(group)
	}
}

// keepAlive sets the latest deadline of all groups.
func (g *gate) keepAlive(until time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.alive = until
	for group := range g.open {
		g.writeDeadlines(group)
	}
}

func (g *gate) writeDeadlines(group string) {
	deadline := g.alive
	needsLease := g.leased
	if group == controller.AnycastGroup {
		needsLease = g.guardsAnycast
	}
	if needsLease {
		deadline = min(deadline, g.leases[group])
	}
	for _, index := range g.open[group] {
		g.control.deadlines[index].Store(uint64(max(deadline, 0)))
	}
}

// rebuild derives the open services from their inputs.
func (g *gate) rebuild() {
	if g.control == nil {
		return
	}
	for _, indices := range g.open {
		for _, index := range indices {
			g.control.deadlines[index].Store(0)
		}
	}
	g.open = make(map[string][]uint16)
	clear(g.control.addresses[:])
	clear(g.control.ports[:])
	for i := range g.services {
		s := &g.services[i]
		group, served := g.served[s.vip]
		if guardedAs, guarded := g.guarded[s.vip]; guarded && guardedAs != group {
			continue
		}
		if index := g.approved[s.Key]; served && index != 0 {
			g.open[group] = append(g.open[group], index)
			g.admit(s)
		}
	}
	g.invalidateLocked() // the programs have not seen the ends of flows meanwhile
	for group := range g.open {
		g.writeDeadlines(group)
	}
}

// admit lets the programs handle the packets of a service.
func (g *gate) admit(s *service) {
	vip := s.vip.As16()
	g.control.addresses[binary.NativeEndian.Uint16(vip[14:])] = 1
	for _, r := range s.ports() {
		for port := int(r.First); port <= int(r.Last); port++ {
			g.control.ports[binary.NativeEndian.Uint16([]byte{byte(port >> 8), byte(port)})] |= s.portBit()
		}
	}
}
