package keepalived

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/drover-lb/drover/internal/quoting"
)

// parentInterfaces maps the interfaces of use_vmac and use_ipvlan, which do not exist without keepalived, to their parent interfaces.
func (c *converter) parentInterfaces(nodes []*Node) map[string]string {
	value := func(block *Node, key string) string {
		if n := block.find(key); n != nil {
			return n.arg(0)
		}
		return ""
	}
	parents, prefix := map[string]string{}, cmp.Or(value(c.globals, "vmac_prefix"), "vrrp")
	for _, n := range nodes {
		if n.Words[0] != "vrrp_instance" {
			continue
		}
		if mac := n.get("use_vmac", "use_ipvlan"); mac != nil {
			name := cmp.Or(mac.arg(0), prefix+"."+value(n, "virtual_router_id"))
			parents[name] = cmp.Or(parents[name], value(n, "interface"), c.iface)
		}
	}
	return parents
}

// pruneInterfaces removes the trackers for the interfaces of an instance's VIPs and of its sync group's, which directors always track.
func (c *converter) pruneInterfaces(v *instance) {
	implicit := map[string]bool{}
	for _, o := range c.instances {
		if o == v || v.sync != nil && o.sync == v.sync {
			for _, vip := range c.out.VIPs[o.first:o.end] {
				implicit[vip.Interface] = true
			}
		}
	}
	v.tracked = slices.DeleteFunc(v.tracked, func(t tracked) bool { return t.iface != "" && implicit[t.iface] && !t.reversed })
	explicit := slices.ContainsFunc(v.tracked, func(t tracked) bool { return t.iface == v.iface })
	// It may be a direct cable, which loses its carrier on the survivor too.
	if n := v.node.get("interface"); n != nil && len(implicit) > 0 && !implicit[v.iface] && !explicit {
		n.refuse("it has no VIP, so its carrier is not tracked; to track it, add it to track_interface and import again")
	}
}

// interfaceKeys is trackerKeys for an interface. It uses ip, because /sys may belong to another network namespace. The timeout is long, so
// that a busy host does not lose its VIPs.
func (c *converter) interfaceKeys(t tracked) string {
	script := `ip link show dev "$0" | grep -q LOWER_UP`
	if t.reversed {
		script = "! " + script
	}
	user := c.user
	if !hasUser(user) { // keepalived needs no user for an interface
		user = "root"
	}
	return fmt.Sprintf("command: [%s], every: 1s, timeout: 30s, fall: 1, rise: 1, user: %s%s",
		commandList([]string{"/bin/sh", "-c", script, t.iface}), quoting.YAML(user), t.weightKeys())
}
