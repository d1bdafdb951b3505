package director

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/reroute"
	"github.com/drover-lb/drover/ipvs"
)

// maxListedSize is the part of a [gossip.Listed] for its groups, in bytes.
const maxListedSize = cluster.MaxValue - 1<<10

// listedHosts publishes which hosts need VIPs because services list them. It announces addresses instead of nodes, because a director
// that has just started does not know the agents yet. It is safe for concurrent use.
type listedHosts struct {
	mu     sync.Mutex
	from   *spec.Spec // of the record; nil if that also depends on changes of path
	digest string
}

// publish updates the record of a node, and returns its digest; "" if no service lists a host that needs a VIP.
func (l *listedHosts) publish(node *cluster.Node, s *spec.Spec, changes []directorstatus.PathStatus) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.from == s && len(changes) == 0 {
		return l.digest, nil
	}
	record := listedIn(s, changes)
	if record.Digest == "" {
		gossip.ListedRecord.Unpublish(node)
	} else if err := gossip.ListedRecord.Publish(node, record); err != nil {
		return record.Digest, err
	}
	l.from, l.digest = nil, record.Digest
	if len(changes) == 0 {
		l.from = s
	}
	return l.digest, nil
}

// listedIn returns the record for a specification without its members. It omits the services of sources, which must not be able to
// put addresses on hosts.
func listedIn(s *spec.Spec, changes []directorstatus.PathStatus) (out gossip.Listed) {
	paths, size := listedPaths(s, changes), 0
	indexes := make(map[string]int) // of the groups, by the text of their paths
	for _, host := range slices.SortedFunc(maps.Keys(paths), netip.Addr.Compare) {
		key := pathsKey(paths[host])
		i, known := indexes[key]
		if !known {
			i, indexes[key] = len(out.Groups), len(out.Groups)
			out.Groups = append(out.Groups, groupFor(paths[host]))
		}
		out.Groups[i].Hosts = append(out.Groups[i].Hosts, host)
	}
	if len(out.Groups) == 0 {
		return out
	}
	out.Groups = slices.DeleteFunc(out.Groups, func(g gossip.ListedGroup) bool {
		n := gossip.Size(g)
		if size+n > maxListedSize {
			out.Incomplete = true
			return true
		}
		size += n
		return false
	})
	text, _ := json.Marshal(out) // it has only addresses, strings and numbers
	out.Digest = fmt.Sprintf("%.8x", sha256.Sum256(text))
	return out
}

// listedPath is how the packets for a VIP reach a host.
type listedPath struct {
	vip    netip.Addr
	tunnel spec.Tunnel
}

// listedPaths returns the paths to each host, including the former tunnels that connections still use.
func listedPaths(s *spec.Spec, changes []directorstatus.PathStatus) map[netip.Addr][]listedPath {
	out, vips := make(map[netip.Addr][]listedPath), make(map[ipvs.Key]netip.Addr)
	add := func(vip netip.Addr, d *ipvs.Destination) {
		if vip.IsValid() && d.Forward != ipvs.Masq && d.Addr.IsGlobalUnicast() {
			out[d.Addr] = append(out[d.Addr], listedPath{vip, spec.TunnelOf(d)})
		}
	}
	for i := range s.Services {
		svc := &s.Services[i]
		if s.InSource(svc.VIP()) {
			continue
		}
		for j := range svc.RealServers {
			add(svc.VIP(), &svc.RealServers[j].Destination)
		}
		add(svc.VIP(), &svc.Health.Sorry)
		if len(svc.RealServers) > 0 {
			vips[svc.Key] = svc.VIP()
		}
	}
	for i := range changes {
		add(vips[changes[i].Key], &changes[i].Old)
	}
	return out
}

func pathsKey(paths []listedPath) string {
	var b []byte
	for _, p := range paths {
		b = append(p.vip.AppendTo(b), ' ')
		if p.tunnel.On {
			b = fmt.Append(b, p.tunnel.Type, p.tunnel.Port, p.tunnel.Flags, ' ')
		}
	}
	return string(b)
}

func groupFor(paths []listedPath) (g gossip.ListedGroup) {
	for _, p := range paths {
		g.VIPs = append(g.VIPs, p.vip)
		if !p.tunnel.On {
			continue
		}
		if t := reroute.Announced(p.vip, p.tunnel); !slices.Contains(g.Tunnels, t) {
			g.Tunnels = append(g.Tunnels, t)
		}
	}
	slices.SortFunc(g.VIPs, netip.Addr.Compare)
	g.VIPs = slices.Compact(g.VIPs)
	return g
}

// announceListed publishes the listed hosts of a specification, and returns the value for [gossip.Director].Listed.
func (d *Director) announceListed(s *spec.Spec) string {
	if d.Settings.Standalone {
		return ""
	}
	_, changes := d.Controller.Paths()
	digest, err := d.listedHosts.publish(d.Node, s, changes)
	if err != nil {
		d.log.Warn("failed to announce the listed real servers; their agents keep their VIPs", "error", err)
	}
	return digest
}
