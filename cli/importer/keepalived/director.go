package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/quoting"
)

// assignGroups decides which VIPs move together. keepalived moves each instance on its own, unless a vrrp_sync_group has several.
// Instances with equal priorities and trackers are on one director anyway, so they need no groups.
func (c *converter) assignGroups(nodes []*Node) {
	syncGroups := 0
	for _, n := range nodes {
		if n.Words[0] == "vrrp_sync_group" {
			syncGroups++
			c.joinSyncGroup(n)
		}
	}
	for _, v := range c.instances {
		c.readTracked(v)
		c.pruneInterfaces(v)
	}
	together := syncGroups <= 1 && !slices.ContainsFunc(c.instances, func(v *instance) bool {
		return v.priority != c.instances[0].priority || !slices.Equal(v.tracked, c.instances[0].tracked)
	})
	if together || !slices.ContainsFunc(c.instances, func(v *instance) bool { return v.sync == nil || v.sync != c.instances[0].sync }) {
		return
	}
	taken, names := map[string]bool{}, map[*Node]string{}
	for _, v := range c.instances {
		unit := v.node
		if v.sync != nil {
			unit = v.sync
		}
		if names[unit] == "" {
			names[unit] = unusedName(taken, unit.arg(0))
		}
		v.group = names[unit]
		for i := v.first; i < v.end; i++ {
			c.out.VIPs[i].Group = v.group
		}
	}
}

// joinSyncGroup links the members of a sync group to it.
func (c *converter) joinSyncGroup(n *Node) {
	for _, list := range n.Block {
		for _, v := range c.instances {
			if list.Words[0] == "group" && v.sync == nil && slices.ContainsFunc(list.Block,
				func(member *Node) bool { return slices.Contains(member.Words, v.name) }) {
				v.sync = n
			}
		}
	}
}

func (c *converter) groupNames() (out []string) {
	for _, v := range c.instances {
		out = append(out, v.group)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// groupName returns a valid name for a group: 1 to 63 of a-z, 0-9 and -.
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

// clusterSettings returns the cluster mapping for each director's own file.
func (c *converter) clusterSettings() []string {
	if len(c.instances) == 0 {
		if n := c.syncDaemon(); n != nil {
			n.refuse("only the directors of a cluster synchronise connections: write its settings in cluster: sync")
		}
		return nil
	}
	v := c.instances[0]
	name, voters := c.voters()
	lines := append([]string{
		"cluster: # use these lines and this specification on all hosts, and change only name and priority",
		"  name: " + name + " # this host among the voters",
		"  key_file: cluster.key # drover keys generate /etc/drover/cluster.key, copied to all",
	}, voters...)
	if groups := c.groupNames(); len(groups) > 1 {
		lines = append(lines, "  groups: ["+commandList(groups)+"]")
	}
	lines = append(lines, fmt.Sprintf("  priority: %d", v.priority))
	preempt := v.preempt
	for _, o := range c.instances[1:] {
		switch {
		case o.priority != v.priority:
			preempt = "" // it would undo drover promote
			cmp.Or(o.node.get("priority"), o.node).refuse(
				"a director has one priority for all groups, so none preempts: drover promote NODE --group GROUP spreads them")
		case o.preempt != v.preempt:
			cmp.Or(o.node.get("nopreempt"), o.node.get("preempt_delay"), o.node).refuse(
				"a director preempts in the same way for all groups, as for %s", v.name)
		}
	}
	if preempt != "" {
		lines = append(lines, "  preempt: "+preempt)
	}
	return slices.Concat(lines, c.leaseSetting(), c.syncSettings(), c.trackers())
}

// voters returns the name of this host, and the lines that list the hosts in the file, or two if it uses multicast.
func (c *converter) voters() (name string, lines []string) {
	addresses := []string{""} // this host comes first
	if own := c.instances[0].node.get("unicast_src_ip", "mcast_src_ip"); own != nil && isAddress(own.arg(0)) {
		addresses[0] = own.arg(0)
	}
	for _, list := range c.instances[0].node.Block { // other instances may reach the same hosts on other networks
		for _, peer := range list.Block {
			if list.Words[0] == "unicast_peer" && isAddress(peer.Words[0]) && !slices.Contains(addresses, peer.Words[0]) {
				addresses = append(addresses, peer.Words[0])
			}
		}
	}
	if len(addresses) == 1 {
		addresses = append(addresses, "")
	}
	own := addresses[0]
	slices.Sort(addresses) // so that the files of all hosts give the same list
	if len(addresses) == 2 {
		lines = []string{"  mode: priority # as with VRRP, a partition gives two holders; a witness prevents that: docs/floating-address.md"}
	}
	lines = append(lines, "  voters: # the same list on all hosts")
	for i, a := range addresses {
		if a == "" {
			a = "ADDRESS"
		} else if strings.Contains(a, ":") {
			a = quoting.YAML(a)
		}
		lines = append(lines, fmt.Sprintf("    - {name: director%d, address: %s}", i+1, a))
	}
	return fmt.Sprintf("director%d", slices.Index(addresses, own)+1), lines
}

func isAddress(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}
