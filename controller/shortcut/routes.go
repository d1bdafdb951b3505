package shortcut

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// target is what a packet on a route is counted for.
type target struct{ server, service uint16 }

// neighbours has the ways to the hosts whose hardware addresses the kernel knows. Old ones only keep packets on the usual path.
type neighbours struct {
	hops      map[netip.Addr]hop
	tunnelled map[netip.Addr]string // the obstacles of the hosts behind tunnels
	due       time.Time             // of the next listing
}

// read lists the neighbours on links, unless there were so many that it is not due yet.
func (known *neighbours) read(h *tcfilter.Host, links *attachment) error {
	if time.Now().Before(known.due) {
		return nil
	}
	list, err := dump.All(func() ([]netlink.Neigh, error) { return h.NeighList(0, netlink.FAMILY_ALL) })
	if err != nil {
		return fmt.Errorf("failed to list the neighbours: %w", err)
	}
	const macSize = len(hop{}.Source)
	hops, tunnelled := make(map[netip.Addr]hop, len(list)), make(map[netip.Addr]string)
	for i := range list {
		n := &list[i]
		address, _ := netip.AddrFromSlice(n.IP)
		if why := links.tunnels[n.LinkIndex]; why != "" {
			tunnelled[address.Unmap()] = why
		}
		l := links.attached[n.LinkIndex]
		if l == nil || len(n.HardwareAddr) != macSize || len(l.Attrs().HardwareAddr) != macSize {
			continue
		}
		if _, known := hops[address.Unmap()]; known && n.State == netlink.NUD_STALE { // traffic leaves by another interface
			continue
		}
		hops[address.Unmap()] = hop{[macSize]byte(n.HardwareAddr), [macSize]byte(l.Attrs().HardwareAddr), uint32(n.LinkIndex)}
	}
	*known = neighbours{hops, tunnelled, time.Now().Add(pauseAfter(len(list)) - refreshInterval)}
	return nil
}

// routeTo returns the route of the packets of a service to one of its real servers.
func (s *service) routeTo(h hop) route {
	r := route{hop: h, Mark: s.FWMark, Kind: uint16(s.kind())}
	copy(r.VIP[:], s.vip.AsSlice())
	binary.BigEndian.PutUint16(r.Port[:], s.Port)
	return r
}

// router keeps the map routes, control.servers and control.guesses up to date.
type router struct {
	tables  *tables
	gate    *gate
	written map[route]target
}

// write replaces the routes. A server is only overwritten while no route and no valid slot leads to it.
func (r *router) write(routes map[route]target) error {
	c, removed := r.tables.control, false
	for way, to := range r.written {
		if routes[way] == to {
			continue
		}
		if guess := &c.guesses[way.digest()]; *guess == to.server {
			*guess = 0
		}
		if err := r.tables.routes.Delete(way); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("failed to remove a real server: %w", err)
		}
		delete(r.written, way)
		removed = true
	}
	if removed {
		r.gate.invalidate()
	}
	for way, to := range routes {
		if _, ok := r.written[way]; ok {
			continue
		}
		c.servers[to.server] = server{hop: way.hop, service: to.service}
		*c.endpoint(to.service) = endpoint{way.VIP, way.Port, way.Kind}
		if err := r.tables.routes.Put(way, to.server); err != nil {
			return fmt.Errorf("failed to add a real server: %w", err)
		}
		r.written[way] = to
		if way.Mark == 0 {
			c.guesses[way.digest()] = to.server
		}
	}
	return nil
}
