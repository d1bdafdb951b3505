package shortcut

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller/shortcut/counters"
	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/sockdiag"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// largeTable is the number of entries for which a listing is followed by one more pause.
const largeTable = 1000

// neighbours has the ways to the real servers whose hardware addresses the kernel knows. Old ones only keep packets on the usual path.
type neighbours struct {
	servers   map[netip.Addr]bool
	hops      map[netip.Addr]hop
	tunnelled map[netip.Addr]string // the obstacles of the servers behind tunnels
	stale     bool
	due       time.Time // of the earliest next listing
}

// follow sets the real servers.
func (known *neighbours) follow(keys []counters.Key) {
	known.servers, known.stale = make(map[netip.Addr]bool), true
	for i := range keys {
		known.servers[keys[i].Server.Addr] = true
	}
}

// noteChange reads a notification about a neighbour on the interface with an index. Most only report that its entry has aged, or was
// confirmed.
func (known *neighbours) noteChange(kind uint16, index int, body []byte, links *attachment) {
	if len(body) < unix.SizeofNdMsg {
		return
	}
	attributes := body[unix.SizeofNdMsg:]
	address, _ := netip.AddrFromSlice(sockdiag.Attribute(attributes, unix.NDA_DST))
	if !address.IsValid() || !known.servers[address] {
		return
	}
	way, mac := known.hops[address], sockdiag.Attribute(attributes, unix.NDA_LLADDR)
	switch {
	case int(way.Link) == index:
		known.stale = known.stale || kind == unix.RTM_DELNEIGH || !bytes.Equal(mac, way.Destination[:])
	case links.tunnels[index] != "":
		known.stale = known.stale || known.tunnelled[address] == ""
	case links.attached[index] != nil:
		known.stale = known.stale || len(mac) > 0
	}
}

// read lists the neighbours on links if they are stale, unless there were so many that it is not due yet.
func (known *neighbours) read(h *tcfilter.Host, links *attachment) (changed bool, _ error) {
	if !known.stale || time.Now().Before(known.due) {
		return false, nil
	}
	list, err := dump.All(func() ([]netlink.Neigh, error) { return h.NeighList(0, netlink.FAMILY_ALL) })
	if err != nil {
		return false, fmt.Errorf("failed to list the neighbours: %w", err)
	}
	const macSize = len(hop{}.Source)
	hops, tunnelled := make(map[netip.Addr]hop, len(known.hops)), make(map[netip.Addr]string)
	for i := range list {
		n := &list[i]
		address, _ := netip.AddrFromSlice(n.IP)
		address = address.Unmap()
		if !known.servers[address] {
			continue
		}
		if why := links.tunnels[n.LinkIndex]; why != "" {
			tunnelled[address] = why
		}
		l := links.attached[n.LinkIndex]
		if l == nil || len(n.HardwareAddr) != macSize || len(l.Attrs().HardwareAddr) != macSize {
			continue
		}
		if _, known := hops[address]; known && n.State == netlink.NUD_STALE { // traffic leaves by another interface
			continue
		}
		hops[address] = hop{[macSize]byte(n.HardwareAddr), [macSize]byte(l.Attrs().HardwareAddr), uint32(n.LinkIndex)}
	}
	changed = !maps.Equal(hops, known.hops) || !maps.Equal(tunnelled, known.tunnelled)
	known.hops, known.tunnelled, known.stale = hops, tunnelled, false
	known.due = time.Now().Add(reviewInterval * time.Duration(len(list)/largeTable))
	return changed, nil
}
