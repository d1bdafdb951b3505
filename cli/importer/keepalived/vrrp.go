package keepalived

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
)

// instance is a vrrp_instance: addresses that move together.
type instance struct {
	node       *Node
	name       string
	iface      string
	network    string // its interface and address family
	priority   int64
	owner      bool // its priority is 255
	preempt    string
	tracked    []tracked
	sync       *Node // its vrrp_sync_group, or nil
	group      string
	first, end int // its VIPs in the result
}

func (c *converter) vrrp(n *Node) {
	v := &instance{node: n, name: n.arg(0), iface: c.iface, group: spec.DefaultGroup, first: len(c.out.VIPs)}
	if i := n.get("interface"); i != nil {
		v.iface = i.arg(0)
	}
	v.priority = n.get("priority").number(1, 255, 100)
	if v.priority == 255 || (n.find("priority") == nil && isMaster(n)) {
		cmp.Or(n.get("priority"), n.get("state")).approximate("keepalived has priority 255, but the highest one of a director is 254")
		v.priority, v.owner = 254, true
	}
	v.preempt = preempt(n)
	v.network = v.iface + " " + skipInvalidAddresses(n).String()
	for _, line := range append(n.entries("virtual_ipaddress"), n.entries("virtual_ipaddress_excluded")...) {
		c.vip(v, line)
	}
	for _, key := range []string{"use_vmac", "use_vmac_addr", "use_ipvlan"} {
		if mac := n.get(key); mac != nil {
			mac.refuse(noMAC)
			c.out.VirtualMAC = true
		}
	}
	if strict := cmp.Or(n.get("strict_mode"), c.globals.get("vrrp_strict")); strict.on() && !c.acceptsStrictly(n) {
		strict.refuse("it implies no_accept; if that is intended, give the VIPs other_ports: closed")
	}
	v.end = len(c.out.VIPs)
	if why := c.startProblem(v); why != "" {
		n.approximate("keepalived does not start with this instance, as it has %s", why)
	}
	c.instances = append(c.instances, v)
}

// startProblem returns what makes keepalived reject an instance, and with it the whole file; "" if nothing does.
func (c *converter) startProblem(v *instance) string {
	id, unicast := v.node.find("virtual_router_id"), v.node.find("unicast_peer") != nil
	sameID := func(o *instance) bool {
		other := o.node.find("virtual_router_id")
		return other != nil && other.arg(0) == id.arg(0) && o.network == v.network
	}
	switch {
	case id == nil:
		return "no virtual_router_id"
	case v.node.find("interface") == nil && (!unicast || v.node.find("unicast_src_ip") == nil):
		return "no interface"
	case !unicast && slices.ContainsFunc(c.instances, sameID):
		return "the virtual_router_id of an earlier one"
	}
	return ""
}

// acceptsStrictly reports whether accept applies to an instance in strict mode. That needs version 3 of VRRP, which IPv6 implies.
func (c *converter) acceptsStrictly(n *Node) bool {
	version, vips := cmp.Or(n.get("version"), c.globals.get("vrrp_version")), n.entries("virtual_ipaddress")
	isVersion3, isIPv6 := version != nil && version.arg(0) == "3", len(vips) > 0 && strings.Contains(vips[0].Words[0], ":")
	return n.find("accept") != nil && (isVersion3 || isIPv6)
}

// isMaster reports whether an instance starts as MASTER, which a later line does not undo.
func isMaster(n *Node) bool {
	return slices.ContainsFunc(n.Block, func(b *Node) bool { return b.Words[0] == "state" && b.arg(0) == "MASTER" })
}

// preempt returns the value of preempt: for directors, "" for the default. keepalived preempts unless a backup has nopreempt.
func preempt(n *Node) string {
	n.get("state")
	no, delay := n.get("nopreempt", "preempt"), n.get("preempt_delay")
	if no != nil && no.Words[0] == "preempt" {
		no = nil
	}
	if isMaster(n) {
		for _, line := range []*Node{no, delay} {
			if line != nil {
				line.approximate("it has no effect with state MASTER")
			}
		}
		return "true"
	}
	switch {
	case no != nil:
		return ""
	case delay != nil:
		return delay.seconds(0, time.Hour, 0).String()
	}
	return "true"
}

// vip reads a line such as "192.0.2.10/24 dev eth1 label eth1:0".
func (c *converter) vip(v *instance, n *Node) {
	a, exact := vipPrefix(n.Words[0])
	if !exact {
		n.approximate("keepalived reads it as %s", a)
	}
	n.done()
	vip := spec.VIP{Prefix: a, Interface: v.iface, Group: spec.DefaultGroup}
	for i := 1; i < len(n.Words); i++ {
		switch w := n.Words[i]; w {
		case "dev":
			vip.Interface = cmp.Or(c.parents[n.arg(i)], n.arg(i))
			i++
		case "scope", "peer":
			if n.arg(i) != "global" {
				n.refuse("the VIP is added without %s %s", w, n.arg(i))
			}
			i++
		case "noprefixroute":
			if !a.IsSingleIP() {
				n.refuse("the VIP is added without noprefixroute; remove its prefix length to avoid the route")
			}
		case "label", "brd", "broadcast":
			n.approximate("%s is not set", w)
			i++
		case "preferred_lft":
			if n.arg(i) != "0" {
				n.refuse("VIPs have preferred_lft 0, so that the host does not connect from them")
			}
			i++
		case "no_track":
			n.refuse("a director always tracks the interface of a VIP")
		case "use_vmac":
			n.refuse(noMAC)
			c.out.VirtualMAC = true
		case "home", "-nodad", "mngtmpaddr", "autojoin":
			n.approximate("%s is not set", w)
		default:
			n.refuse("keepalived takes %s as an unknown option, and ignores it: each VIP needs its own line", w)
		}
	}
	if i := slices.IndexFunc(c.out.VIPs, func(o importer.VIP) bool { return o.Prefix.Addr() == a.Addr() }); i >= 0 {
		n.mark(importer.Translated, "an earlier line has the same address")
		if first := c.out.VIPs[i].Interface; first != vip.Interface {
			n.refuse("a VIP has one interface, and an earlier line puts this one on %s", first)
		}
		return
	}
	c.out.VIPs = append(c.out.VIPs, importer.VIP{VIP: vip, From: n.At})
}
