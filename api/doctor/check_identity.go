package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/drover-lb/drover/api/spec"
	gossip "github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/quoting"
)

// misnamedVoter finds a node without a vote because its name differs from the voter list.
func misnamedVoter(f *Facts) []Finding {
	c := f.cluster()
	if c == nil {
		return nil
	}
	text := c.Mistaken()
	if text == "" {
		return nil
	}
	return []Finding{{What: text, Breaks: "the cluster lacks its vote, and without a majority no director serves the virtual IPs",
		Command: "${EDITOR:-vi} " + quoting.Shell(f.clusterFile()) + "  # cluster: {name: ...}"}}
}

// missingClusterAddress checks that an interface has the address of this node in the cluster. DHCP may have changed it.
func missingClusterAddress(f *Facts) []Finding {
	c := f.cluster()
	if c == nil || f.Links == nil {
		return nil
	}
	own := c.Address.Addr()
	if own.IsUnspecified() || own.IsLoopback() || f.local(own) {
		return nil
	}
	var have []string
	for _, l := range f.Links {
		for _, p := range l.Addrs {
			if a := p.Addr(); l.Ethernet && a.BitLen() == own.BitLen() && !a.IsLinkLocalUnicast() {
				have = append(have, a.String())
			}
		}
	}
	return []Finding{{What: fmt.Sprintf("no interface has %s, the address of this node in the cluster; this host has %s", own, strings.Join(have, ", ")),
		Breaks: "its daemons wait for the address, and other nodes cannot reach them",
		Command: "${EDITOR:-vi} " + quoting.Shell(f.clusterFile()) +
			"  # cluster: address; and voters in the files of all nodes if this one votes"}}
}

// readKeys tests whether the reachable voters accept the key of this node.
func readKeys(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		c := f.cluster()
		if c == nil || c.KeyFile == "" {
			return nil, nil
		}
		if st, err := os.Stat(c.KeyFile); err == nil && st.Mode().Perm()&^0o640 != 0 {
			return nil, nil // the file was rejected because of its mode, which is a separate finding
		}
		refused := make([]bool, len(f.Nodes))
		var failed atomic.Pointer[error] // usually about the key file, which is the same for all voters
		forEach(len(f.Nodes), func(i int) {
			if n := &f.Nodes[i]; n.RTT > 0 {
				ok, err := gossip.Ping(ctx, c.Label, c.KeyFile, n.Address)
				if refused[i] = !ok && err == nil; err != nil {
					failed.Store(&err)
				}
			}
		})
		var err error
		if p := failed.Load(); p != nil {
			err = *p
		}
		return func(f *Facts) {
			for i := range refused {
				f.Nodes[i].Deaf = refused[i]
			}
		}, err
	}
}

// rejectedKey finds voters that do not accept the key of this node.
func rejectedKey(f *Facts) []Finding {
	c := f.cluster()
	var deaf []string
	for _, n := range f.Nodes {
		if n.Deaf && !f.misdirected(&n) {
			deaf = append(deaf, n.Name)
		}
	}
	if c == nil || len(deaf) == 0 {
		return nil
	}
	return []Finding{{What: fmt.Sprintf("%s does not acknowledge messages encrypted with %s: the key differs, or the label, or a firewall drops UDP port %d", strings.Join(deaf, ", "), c.KeyFile, c.Address.Port()),
		Breaks: "this node is not in the cluster of those voters", Command: "sha256sum " + quoting.Shell(c.KeyFile) +
			"  # must be the same on all nodes; copy the file from another one, and restart the daemon"}}
}

// wideNetmasks finds addresses on the loopback interface with the netmask of another interface's subnet. The kernel treats that whole
// subnet as local.
func wideNetmasks(f *Facts) (out []Finding) {
	lo := f.link(spec.Loopback)
	if lo == nil {
		return nil
	}
	for _, p := range lo.Addrs {
		if p.IsSingleIP() || p.Addr().IsLoopback() {
			continue
		}
		for i := range f.Links {
			l := &f.Links[i]
			if l.Name == lo.Name || !slices.ContainsFunc(l.Addrs, func(x netip.Prefix) bool { return !x.IsSingleIP() && x.Overlaps(p) }) {
				continue
			}
			single := netip.PrefixFrom(p.Addr(), p.Addr().BitLen())
			out = append(out, Finding{What: fmt.Sprintf("%s is on lo with the netmask of the subnet of %s", p, l.Name), Breaks: fmt.Sprintf("this host treats all of %s as its own addresses, so clients there get no reply", p.Masked()),
				Command: fmt.Sprintf("ip address add %s dev lo; ip address del %s dev lo", single, p)})
			break
		}
	}
	return out
}

// neededForAccess reports whether this host, or the operator, would be cut off without an address. That is the case if the operator is
// connected to it, or if it is the only address of its family on the interface apart from virtual IPs.
func (f *Facts) neededForAccess(l *Link, p netip.Prefix) bool {
	a := p.Addr()
	switch {
	case a == f.Operator:
		return true
	case !l.Ethernet, p.IsSingleIP() && !l.Default: // for example a virtual IP that was left there
		return false
	}
	vips := append(f.directorVIPs(), f.realServerVIPs()...)
	return !slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool {
		other := p.Addr()
		return other != a && other.BitLen() == a.BitLen() && !other.IsLinkLocalUnicast() && !other.IsLoopback() &&
			!slices.ContainsFunc(vips, func(v vip) bool { return v.prefix.Addr() == other })
	})
}

// operatorAddress returns the address of this host to which the operator is connected by SSH. It is invalid if there is no such connection.
func operatorAddress() netip.Addr {
	fields := strings.Fields(os.Getenv("SSH_CONNECTION")) // client, its port, server, its port
	if len(fields) != 4 {
		return netip.Addr{}
	}
	a, _ := netip.ParseAddr(fields[2])
	return a.Unmap().WithZone("")
}
