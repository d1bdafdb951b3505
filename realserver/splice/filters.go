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

	"github.com/drover-lb/drover/internal/host/dump"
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
			f.sets[i].Close()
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
	mtus      map[int]int             // of the Ethernet uplinks, by index
	others    bool                    // there are uplinks of other types
	addresses []netip.Addr            // on the Ethernet uplinks; sorted
	sources   []*net.IPNet            // that routing rules select
	routes    map[[2]netip.Addr]route // by destination and source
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
	n := &network{mtus: map[int]int{}, routes: map[[2]netip.Addr]route{}, kernel: kernel}
	rules, _ := dump.All(func() ([]netlink.Rule, error) { return h.RuleList(netlink.FAMILY_ALL) }) // a kernel may lack policy routing
	for i := range rules {
		if rules[i].Src != nil {
			n.sources = append(n.sources, rules[i].Src)
		}
	}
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
	gateway   netip.Addr
	ambiguous bool // the link has several gateways
}

// maxRoutes limits the cached routes of a snapshot.
const maxRoutes = 4096

func (n *network) routeTo(a netip.Addr) route { return n.routeFrom(netip.Addr{}, a) }

func (n *network) routeFrom(source, to netip.Addr) route {
	key := [2]netip.Addr{to, source}
	r, ok := n.routes[key]
	if ok {
		return r
	}
	hop, err := hostaddr.NextHop(n.kernel, to, source)
	if err == nil && hop.Type == unix.RTN_UNICAST && n.mtus[hop.Link] > 0 {
		r = route{link: hop.Link, mtu: n.mtus[hop.Link], adjacent: !hop.Gateway.IsValid(), gateway: hop.Gateway}
		// An MTU that was learned from ICMP does not count: on a server, the route to a distributor has the smallest one of all clients.
		configured, _ := hostaddr.RouteFrom(n.kernel, to, source)
		r.mtu = min(r.mtu, cmp.Or(configured.Entry.MTU, r.mtu))
		r.ambiguous = len(slices.DeleteFunc(configured.Hops, func(h hostaddr.Hop) bool { return h.Link != hop.Link })) > 1
	}
	if len(n.routes) < maxRoutes {
		n.routes[key] = r
	}
	return r
}

// replyRoute returns the route from the VIP to the client, if it is certain and the server's own packets take it too. The kernel looks up
// no route for a foreign IPv4 source, so a source that the same rules select represents the VIP.
func (n *network) replyRoute(s *splicing) route {
	client, vip, server := s.Client.from().Addr(), s.Client.to().Addr(), s.Upstream.to().Addr()
	source := vip
	for _, a := range [...]netip.Addr{{}, server} {
		if !slices.ContainsFunc(n.sources, func(p *net.IPNet) bool { return p.Contains(a.AsSlice()) != p.Contains(vip.AsSlice()) }) {
			source = a
		}
	}
	if r := n.routeFrom(source, client); !r.ambiguous && r == n.routeFrom(server, client) {
		return r
	}
	return route{}
}
