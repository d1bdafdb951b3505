// Package tunnel maintains what a real server needs to receive packets from directors through IPIP, GUE and GRE.
//
// Each address of a director gets its own device, because a device without a remote address accepts any sender. A filter on each device
// drops packets for addresses other than VIPs. A filter on the outgoing interfaces lowers the MSS of connections to VIPs, below any NAT, so
// that encapsulated packets fit the path even if clients receive no ICMP errors.
//
// The name of a device identifies it as the agent's. Other devices are never changed.
package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/realserver"
)

// Decapsulator implements [realserver.Decapsulator] in the network namespace of the process. Only MeasurePaths may run concurrently
// with its other methods.
type Decapsulator struct {
	ports        guePorts
	paths        paths
	admit, clamp tcfilter.Set
	working      map[string]bool      // wanted devices that were complete after an earlier call
	failed       map[netip.Addr]error // of the last call that could list the interfaces
	idle         bool                 // nothing is set up
}

// New returns a Decapsulator that records its GUE ports in the file at state, and the measured MTUs next to it.
func New(state string) *Decapsulator {
	mtus := filepath.Join(filepath.Dir(state), "path-mtus.json")
	return &Decapsulator{
		ports: guePorts{path: state},
		paths: paths{changed: make(chan struct{}, 1), file: mtus, measured: readMTUs(mtus)},
		admit: tcfilter.Set{Filter: tcfilter.TunnelVIPs},
		clamp: tcfilter.Set{Filter: tcfilter.TunnelMSS},
	}
}

// pass is one call of Apply.
type pass struct {
	*Decapsulator
	host   *tcfilter.Host
	report realserver.TunnelReport
}

// fail records why the packets of VIPs are not accepted.
func (p *pass) fail(vips []netip.Addr, err error) {
	for _, vip := range vips {
		p.report.Failed[vip] = cmp.Or(p.report.Failed[vip], err)
	}
}

func (p *pass) warn(err error) { p.report.Err = errors.Join(p.report.Err, err) }

// Apply implements [realserver.Decapsulator].
func (d *Decapsulator) Apply(t *agentconf.Tunnels) realserver.TunnelReport {
	if len(t.List) == 0 && d.idle {
		return realserver.TunnelReport{}
	}
	p := &pass{Decapsulator: d, report: realserver.TunnelReport{Failed: make(map[netip.Addr]error)}}
	var err error
	if p.host, err = tcfilter.Open(); err != nil {
		for _, x := range t.List {
			if len(d.working) == 0 || d.failed[x.VIP] != nil {
				p.fail([]netip.Addr{x.VIP}, err)
			}
		}
		p.warn(err)
		return p.report
	}
	defer p.host.Close()
	for _, x := range t.List {
		if len(x.Directors) == 0 {
			p.fail([]netip.Addr{x.VIP}, errors.New("no director has announced an address from which it reaches this host"))
		}
	}
	p.clampMSS(t) // first, so that no connection starts with a larger one
	p.applyDevices(devicesOf(t))
	p.applyPorts(t)
	d.idle, d.failed = len(t.List) == 0 && p.report.Err == nil, maps.Clone(p.report.Failed)
	return p.report
}

// clampMSS limits the MSS of connections to the VIPs on all interfaces through which replies may leave.
func (p *pass) clampMSS(t *agentconf.Tunnels) {
	want := make(map[int]*tcfilter.Program)
	mtus := make(map[netip.Addr]int)
	if len(t.List) > 0 {
		links, err := p.host.Uplinks()
		if err != nil {
			p.warn(err)
			return
		}
		for _, x := range t.List {
			for _, director := range x.Directors {
				if mtus[director] == 0 {
					mtus[director], links = p.route(director, t.MTU, links)
				}
			}
		}
		mtus = p.paths.narrow(mtus)
		program := tcfilter.ClampMSS(segmentSizes(t, mtus))
		for _, l := range links {
			want[l.Attrs().Index] = program
		}
	} else {
		p.paths.narrow(nil)
	}
	repaired, failed := p.clamp.Apply(p.host, want)
	for _, name := range repaired {
		text := fmt.Sprintf("the MSS filter was removed from %s, or displaced, by another program, and restored", name)
		p.report.Repairs = append(p.report.Repairs, text)
	}
	for _, index := range slices.Sorted(maps.Keys(failed)) {
		p.warn(fmt.Errorf("failed to lower the MSS, so large uploads may hang: %w", failed[index]))
	}
	if len(failed) == 0 {
		p.report.Fitted = fittedMTU(t, mtus)
	}
}

// fittedMTU returns, for each family of directors, the largest packet that TCP clients cause in any tunnel.
func fittedMTU(t *agentconf.Tunnels, mtus map[netip.Addr]int) (out admin.FittedMTU) {
	mss := make(map[netip.Addr]int)
	for _, e := range segmentSizes(t, mtus) {
		mss[e.Addr] = int(e.Value)
	}
	for _, x := range t.List {
		for _, director := range x.Directors {
			size := mss[x.VIP] + segmentHeaders(x.VIP) + x.Overhead(director)
			if director.Is4() {
				out.IPv4 = max(out.IPv4, size)
			} else {
				out.IPv6 = max(out.IPv6, size)
			}
		}
	}
	return out
}

// segmentHeaders returns the length of the IP and TCP headers that an MSS does not include.
func segmentHeaders(vip netip.Addr) int {
	if vip.Is6() {
		return 60
	}
	return 40
}

// route returns the MTU towards a director, at most limit, and adds the interfaces of the route to links.
func (p *pass) route(director netip.Addr, limit int, links []netlink.Link) (int, []netlink.Link) {
	chosen, _ := hostaddr.NextHop(p.host.Handle, director, netip.Addr{}) // packets may arrive even without a route
	hops := []hostaddr.Hop{chosen}
	if route, _ := hostaddr.RouteTo(p.host.Handle, director); len(route.Hops) > 1 {
		hops = append(hops, route.Hops...)
	}
	for _, r := range hops {
		for _, l := range p.host.Links {
			if a := l.Attrs(); a.Index == r.Link && a.EncapType != "loopback" {
				limit, links = min(limit, a.MTU, cmp.Or(r.MTU, limit)), append(links, l)
			}
		}
	}
	return limit, links
}

// segmentSizes returns the largest MSS of each VIP that fits all its tunnels. mtus has the MTU of the path from each director.
func segmentSizes(t *agentconf.Tunnels, mtus map[netip.Addr]int) (out []tcfilter.Entry) {
	sizes := make(map[netip.Addr]int)
	for _, x := range t.List {
		for _, director := range x.Directors {
			mss := mtus[director] - x.Overhead(director) - segmentHeaders(x.VIP)
			sizes[x.VIP] = min(mss, cmp.Or(sizes[x.VIP], mss))
		}
	}
	for _, vip := range slices.SortedFunc(maps.Keys(sizes), netip.Addr.Compare) {
		out = append(out, tcfilter.Entry{Addr: vip, Value: uint32(sizes[vip])})
	}
	return out
}
