package keepalived

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/importer"
)

// instance is a vrrp_instance: addresses that move together.
type instance struct {
	node       *Node
	name       string
	iface      string
	priority   int64
	preempt    string
	scripts    []string
	first, end int // its VIPs in the result
}

func (c *converter) vrrp(n *Node) {
	v := &instance{node: n, name: n.arg(0), iface: c.iface, first: len(c.out.VIPs)}
	if i := n.get("interface"); i != nil {
		v.iface = i.arg(0)
	}
	if v.priority = n.get("priority").number(1, 255, 100); v.priority == 255 {
		n.get("priority").approximate("the highest priority of a director is 254")
		v.priority = 254
	}
	v.preempt = preempt(n)
	for _, key := range []string{"virtual_ipaddress", "virtual_ipaddress_excluded"} {
		if list := n.get(key); list != nil {
			for _, a := range list.Block {
				c.vip(v, a)
			}
		}
	}
	if t := n.get("track_script"); t != nil {
		for _, s := range t.Block {
			c.track(v, s)
		}
	}
	v.end = len(c.out.VIPs)
	c.instances = append(c.instances, v)
	known(n, vrrpKeywords)
}

// preempt returns the value of preempt: for directors, "" for the default. keepalived preempts unless a backup has nopreempt.
func preempt(n *Node) string {
	master := false
	if s := n.get("state"); s != nil {
		master = s.arg(0) == "MASTER"
	}
	no, delay := n.get("nopreempt"), n.get("preempt_delay")
	n.get("preempt")
	if master {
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

func (c *converter) track(v *instance, s *Node) {
	script := c.scripts[s.Words[0]]
	if script == nil {
		s.refuse("unknown vrrp_script %s", s.Words[0])
		return
	}
	if slices.Contains(s.Words, "reverse") {
		s.refuse("a tracker cannot be inverted: write a program that fails when this one succeeds")
		return
	}
	s.done()
	if slices.Contains(s.Words, "weight") {
		s.approximate("a tracker has no weight: a director whose tracker fails is not active")
	}
	if !slices.Contains(v.scripts, s.Words[0]) {
		v.scripts = append(v.scripts, s.Words[0])
	}
}

// vip reads a line such as "192.0.2.10/24 dev eth1 label eth1:0".
func (c *converter) vip(v *instance, n *Node) {
	text := n.Words[0]
	a, err := netip.ParsePrefix(text)
	if err != nil {
		var addr netip.Addr
		if addr, err = netip.ParseAddr(text); err == nil {
			a = netip.PrefixFrom(addr, addr.BitLen())
		}
	}
	if err != nil {
		n.refuse("not an address")
		return
	}
	n.done()
	vip := spec.VIP{Prefix: a, Interface: v.iface, Group: spec.DefaultGroup}
	for i := 1; i < len(n.Words); i++ {
		switch w := n.Words[i]; w {
		case "dev":
			vip.Interface = n.arg(i)
			i++
		case "label", "scope", "brd", "broadcast":
			n.approximate("%s is not set", w)
			i++
		default:
			n.approximate("%s is not set", w)
		}
	}
	if slices.ContainsFunc(c.out.VIPs, func(o importer.VIP) bool { return o.Prefix.Addr() == a.Addr() }) {
		n.mark(importer.Translated, "it is there already")
		return
	}
	c.out.VIPs = append(c.out.VIPs, importer.VIP{VIP: vip, From: n.At})
}

// group decides which VIPs move together. keepalived moves each instance by itself unless a vrrp_sync_group holds
// several; where all have the same priority, they are with one director anyway.
func (c *converter) group(nodes []*Node, syncs int) {
	of := make(map[string]string) // instance -> its sync group
	for _, n := range nodes {
		if n.Words[0] != "vrrp_sync_group" {
			continue
		}
		for _, g := range n.Block {
			if g.Words[0] == "group" {
				for _, member := range g.Block {
					of[member.Words[0]] = n.arg(0)
				}
			}
		}
	}
	together := true
	for _, v := range c.instances {
		first := c.instances[0]
		together = together && v.priority == first.priority && (len(c.instances) == 1 || syncs <= 1)
	}
	if together || len(of) == len(c.instances) && syncs == 1 {
		return
	}
	for _, v := range c.instances {
		name := groupName(v.name)
		if g := of[v.name]; g != "" {
			name = groupName(g)
		}
		for i := v.first; i < v.end; i++ {
			c.out.VIPs[i].Group = name
		}
	}
}

// groupName makes a name of a group that Drover takes: 1 to 63 of a-z, 0-9 and -.
func groupName(s string) string {
	s = strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(s))
	if s = strings.Trim(s[:min(len(s), 63)], "-"); s == "" {
		return spec.DefaultGroup
	}
	return s
}

// director writes what belongs into the directors' own files.
func (c *converter) director() {
	add := func(format string, args ...any) {
		c.out.Director = append(c.out.Director, fmt.Sprintf(format, args...))
	}
	if len(c.instances) == 0 {
		return
	}
	v := c.instances[0]
	add("cluster:")
	add("  name: director1 # each its own")
	add("  key_file: cluster.key # drover keys generate /etc/drover/cluster.key, copied to all")
	add("  voters: # all directors, and a third node if there are two: docs/voters.md")
	add("    - {name: director1, address: 10.0.0.5}")
	add("    - {name: director2, address: 10.0.0.6}")
	add("    - {name: web1, address: 10.0.0.11, director: false}")
	var groups []string
	for i := range c.out.VIPs {
		groups = append(groups, c.out.VIPs[i].Group)
	}
	slices.Sort(groups)
	if groups = slices.Compact(groups); len(groups) > 1 {
		add("  groups: [%s]", strings.Join(groups, ", "))
	}
	add("  priority: %d", v.priority)
	for _, o := range c.instances[1:] {
		if p := o.node.get("priority"); p != nil && o.priority != v.priority {
			p.approximate("a director has one priority for all groups: drover promote NODE --group GROUP spreads them")
		}
	}
	if v.preempt != "" {
		add("  preempt: %s", v.preempt)
	}
	c.trackers(add)
}

func (c *converter) trackers(add func(string, ...any)) {
	var names []string
	for _, v := range c.instances {
		for _, s := range v.scripts {
			if !slices.Contains(names, s) {
				names = append(names, s)
			}
		}
	}
	if len(names) == 0 {
		return
	}
	header := false
	for _, name := range names {
		n := c.scripts[name]
		n.done()
		script := n.get("script")
		if script == nil {
			n.refuse("it has no script")
			continue
		}
		command := script.command()
		if command == nil {
			continue
		}
		line := fmt.Sprintf("{name: %s, command: [%s]", groupName(name), commandList(command))
		every := n.get("interval").seconds(10*time.Millisecond, time.Hour, time.Second)
		line += fmt.Sprintf(", every: %s", every)
		if t := n.get("timeout"); t != nil {
			line += fmt.Sprintf(", timeout: %s", t.seconds(10*time.Millisecond, time.Hour, every))
		} else if every != time.Second {
			line += fmt.Sprintf(", timeout: %s", every)
		}
		line += fmt.Sprintf(", fall: %d, rise: %d", n.get("fall").number(1, 100, 1), n.get("rise").number(1, 100, 1))
		if !header {
			add("  trackers:")
			header = true
		}
		add("    - %s, user: %s}", line, quote(c.scriptUser(n)))
		if w := n.get("weight"); w != nil {
			w.approximate("a tracker has no weight: a director whose tracker fails is not active")
		}
		n.get("init_fail")
	}
}

func commandList(args []string) string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = quote(a)
	}
	return strings.Join(out, ", ")
}
