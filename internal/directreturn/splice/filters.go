package splice

import (
	"cmp"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// filters keeps the two programs of a role on all Ethernet uplinks.
type filters struct {
	prefix   string // of the pins
	sets     [2]tcfilter.Set
	write    func(*table) (ingress, egress *tcfilter.Program)
	table    *table // nil while the role is not in use
	programs [2]*tcfilter.Program
}

func (f *filters) open() (err error) {
	f.table, err = openTable(f.prefix)
	if err == nil {
		f.programs[0], f.programs[1] = f.write(f.table)
	}
	return err
}

// apply attaches the programs, and verifies that they run.
func (f *filters) apply(h *tcfilter.Host, n *network) error {
	var errs []error
	for i := range f.sets {
		want := map[int]*tcfilter.Program{}
		for index := range n.mtus {
			want[index] = f.programs[i]
		}
		_, failed := f.sets[i].Apply(h, want)
		for _, index := range slices.Sorted(maps.Keys(failed)) {
			errs = append(errs, failed[index])
		}
	}
	return errors.Join(errs...)
}

// close removes the filters and their maps, or leaves them for the connections that continue.
func (f *filters) close(h *tcfilter.Host, keep bool) error {
	var errs []error
	for i := range f.sets {
		if keep {
			errs = append(errs, f.sets[i].Leave(h))
			continue
		}
		_, failed := f.sets[i].Apply(h, nil)
		errs = slices.AppendSeq(errs, maps.Values(failed))
	}
	if !keep {
		errs = append(errs, unpin(f.prefix))
	}
	f.table.close()
	f.table = nil
	return errors.Join(errs...)
}

// network is a snapshot of the interfaces.
type network struct {
	mtus      map[int]int  // of the Ethernet uplinks, by index
	others    bool         // there are uplinks of other types
	addresses []netip.Addr // on the Ethernet uplinks; sorted
	routes    map[netip.Addr]route
	kernel    *netlink.Handle
}

// maxAddresses limits the addresses that a host publishes.
const maxAddresses = 64

// readNetwork lists the interfaces with h. Routes are looked up with kernel, which belongs to the goroutine that uses the result.
func readNetwork(h *tcfilter.Host, kernel *netlink.Handle) (*network, error) {
	if err := h.Refresh(); err != nil {
		return nil, err
	}
	links, err := h.Uplinks()
	if err != nil {
		return nil, err
	}
	n := &network{mtus: map[int]int{}, routes: map[netip.Addr]route{}, kernel: kernel}
	for _, l := range links {
		if a := l.Attrs(); a.EncapType == "ether" {
			n.mtus[a.Index] = a.MTU
		} else if a.Flags&net.FlagUp != 0 {
			n.others = true
		}
	}
	addrs, err := hostaddr.Details(h.Handle)
	for _, a := range addrs {
		if ip, _ := netip.AddrFromSlice(a.IP); n.mtus[a.LinkIndex] > 0 && ip.IsGlobalUnicast() && len(n.addresses) < maxAddresses {
			n.addresses = append(n.addresses, ip.Unmap())
		}
	}
	slices.SortFunc(n.addresses, netip.Addr.Compare)
	return n, err
}

// route is the way to another host. The zero value means that none leads through an Ethernet uplink.
type route struct {
	link, mtu int
	adjacent  bool
}

// maxRoutes limits the cached routes of a snapshot.
const maxRoutes = 4096

func (n *network) routeTo(a netip.Addr) route {
	r, ok := n.routes[a]
	if ok {
		return r
	}
	hop, err := hostaddr.NextHop(n.kernel, a, netip.Addr{})
	if err == nil && hop.Type == unix.RTN_UNICAST && n.mtus[hop.Link] > 0 {
		r = route{link: hop.Link, mtu: n.mtus[hop.Link], adjacent: !hop.Gateway.IsValid()}
		if hop.MTU != 0 {
			// An MTU that was learned from ICMP does not count: on a server, the route to a distributor has the smallest one of all clients.
			configured, _ := hostaddr.RouteTo(n.kernel, a)
			r.mtu = min(r.mtu, cmp.Or(configured.Entry.MTU, r.mtu))
		}
	}
	if len(n.routes) < maxRoutes {
		n.routes[a] = r
	}
	return r
}
