package keepalived

import (
	"cmp"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// servers reads the real servers of a virtual server, how they are checked, and what happens when they fail. It returns the
// directives of those that the service has.
func (c *converter) servers(n *Node, s *spec.Service, members membership) (nodes []*Node) {
	s.Health = spec.Health{OnFail: spec.Remove, Panic: 100}
	s.Health.Quorum = uint32(n.get("quorum").number(1, 1<<31, spec.DefaultQuorum))
	s.Health.Hysteresis = uint32(n.get("hysteresis").number(0, 1<<31, 0))
	weight := n.get("weight").number(1, 65535, 1)
	all := n.get("inhibit_on_failure") != nil
	var without []*Node // inhibit_on_failure
	var checks [][]spec.Check
	seen, written := map[ipvs.DestKey]bool{}, map[ipvs.DestKey]bool{} // as in the kernel, and as in the file
	// Each check searches the settings of the virtual server, so these are separated from its real servers.
	settings := &Node{Block: slices.DeleteFunc(slices.Clone(n.Block), func(r *Node) bool { return r.Words[0] == "real_server" })}
	for _, r := range n.Block {
		if r.Words[0] != "real_server" {
			continue
		}
		d := server(r, s, members.method(r), weight)
		if seen[d.DestKey] || written[writtenEndpoint(r, s)] {
			r.refuse("the virtual server has %s already, so this weight and these checks are dropped", d.DestKey)
			continue
		}
		seen[d.DestKey], written[writtenEndpoint(r, s)] = true, true
		if i := r.get("inhibit_on_failure"); i == nil && !all || i != nil && !i.on() {
			without = append(without, r)
		}
		s.RealServers = append(s.RealServers, d)
		own := c.checks(r, settings, &d)
		for i := range own {
			if s.Port != 0 && own[i].Port == d.Port {
				own[i].Port = 0 // the port of the real server
			}
		}
		checks, nodes = append(checks, own), append(nodes, r)
		known(r, serverKeywords)
	}
	if len(without) < len(nodes) {
		s.Health.OnFail = spec.WeightZero
		for _, r := range without {
			r.refuse("it stays with weight 0 when it fails, like the others, which have inhibit_on_failure")
		}
	}
	attainable(n, s)
	sorry(n, s, members)
	s.Checks = common(checks, nodes)
	portless(n, s)
	if len(s.Checks) == 0 {
		if s.Health.Sorry.Addr.IsValid() {
			n.get("sorry_server").approximate("it has no effect: without checks, no real server is ever down")
		}
		s.Health = spec.Health{}
	}
	return nodes
}

// portless removes checks that have no port to connect to. Programs need none, although the key is required.
func portless(n *Node, s *spec.Service) {
	if s.Port != 0 {
		return
	}
	s.Checks = slices.DeleteFunc(s.Checks, func(ch spec.Check) bool {
		lacks := ch.Port == 0 && ch.Kind != checks.ICMP && ch.Kind != checks.ScriptKind
		if lacks {
			n.refuse("%s checks need a connect_port, as neither the virtual server nor the real servers have a port", ch.Kind)
		}
		return lacks
	})
	for i := range s.Checks {
		if ch := &s.Checks[i]; ch.Port == 0 && ch.Kind == checks.ScriptKind {
			ch.Port = 1
			n.approximate("port: 1 only fills the required key of the check: the program does not use it")
		}
	}
}

// writtenEndpoint returns the address and the port of a server, which the grammar has validated. The port defaults to the service's.
func writtenEndpoint(n *Node, s *spec.Service) ipvs.DestKey {
	a, _ := host(n.arg(0))
	port, _ := leadingNumber(n.arg(1))
	return ipvs.DestKey{Addr: a, Port: cmp.Or(uint16(port), s.Port)}
}

func server(n *Node, s *spec.Service, via ipvs.Destination, weight int64) (d spec.RealServer) {
	n.done()
	d.Destination = via
	d.DestKey = writtenEndpoint(n, s)
	if port := importer.ServerPort(d.Port, s, d.Forward); port != d.Port {
		if s.FWMark == 0 {
			n.approximate("the port has no effect: packets keep the port of the virtual server")
		}
		d.Port = port
	}
	d.Weight = uint32(n.get("weight").number(0, 65535, weight))
	d.Upper = uint32(n.get("uthreshold").number(0, 1<<31-1, 0))
	d.Lower = uint32(n.get("lthreshold").number(0, 1<<31-1, 0))
	if d.Lower > d.Upper {
		n.get("lthreshold").approximate("it has no effect above the uthreshold")
		d.Lower = 0
	}
	d.Name = d.Addr.String()
	if d.Port != s.Port {
		d.Name = d.DestKey.String()
	}
	if name := n.get("snmp_name"); name != nil {
		d.Name = name.arg(0)
	}
	return d
}

func sorry(n *Node, s *spec.Service, members membership) {
	line := n.get("sorry_server")
	via := members.method(line)
	if i := n.get("sorry_server_inhibit"); i != nil {
		i.refuse("the sorry server is removed while the quorum is met")
	}
	if line == nil {
		return
	}
	written := writtenEndpoint(line, s)
	a, port := written.Addr, written.Port
	via.DestKey, via.Weight = ipvs.DestKey{Addr: a, Port: importer.ServerPort(port, s, via.Forward)}, 1
	if a.IsLoopback() { // the kernel passes packets to local addresses on unchanged, whatever the method
		via = ipvs.Destination{DestKey: ipvs.DestKey{Addr: a, Port: s.Port}, Weight: 1, Forward: ipvs.DirectRoute}
	}
	if port != via.Port && s.FWMark == 0 {
		line.approximate("the port has no effect: packets keep the port of the virtual server")
	}
	s.Health.Sorry = via
}
