package initfiles

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/internal/textfile"
	"github.com/drover-lb/drover/ipvs"
)

// Import is the result of drover import: a specification, with the settings for each director's own file.
type Import struct {
	Spec spec.Spec

	site              string       // the text without these settings
	director, cluster string       // the lines of these mappings that all directors share
	voting            string       // the lines of the cluster mapping that all voters share
	label             string       // the line with the label, which all nodes share
	priority          int          // of the imported host; 0 without a VRRP instance
	peers             []netip.Addr // the hosts of a VRRP instance that uses unicast
	summary           importSummary
	legacy            bool // the summary is derived from the comments of release 0.6
	bare              bool // the file has neither settings nor a summary
}

var addressLike = regexp.MustCompile(`\d+(\.\d+){3}|[\da-f]*:[\da-f:]+`)

// ParseImport parses the output of drover import, which may have been edited.
func ParseImport(name string, content []byte) (*Import, error) {
	if len(content) == 0 {
		return nil, fmt.Errorf("%s is empty: check whether drover import has failed", name)
	}
	f, err := spec.ParseSpec(name, content)
	if err == nil {
		err = f.Warnings.Refusal()
	}
	if err != nil {
		return nil, err
	}
	if len(f.Spec.VIPs)+len(f.Spec.Services) == 0 {
		return nil, fmt.Errorf("%s has no virtual IPs and no services", name)
	}
	content, err = textfile.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	site, data := splitImport(string(content))
	m := &Import{Spec: f.Spec, site: site, bare: strings.TrimSpace(data) == ""}
	if err := m.readSettings([]byte(data)); err != nil {
		return nil, fmt.Errorf("%s: the settings at its top: %s", name, yaml.FormatError(err, false, false))
	}
	return m, nil
}

// FromVRRP reports whether keepalived manages the VIPs now.
func (m *Import) FromVRRP() bool { return m.priority > 0 && len(m.Spec.VIPs) > 0 }

// election returns the lines of the cluster mapping for director i of n. The priorities descend, so the first one keeps the VIPs.
func (m *Import) election(i, n int) string {
	if m.priority == 0 {
		return m.cluster
	}
	return fmt.Sprintf("  priority: %d\n%s", max(m.priority, n)-i, m.cluster)
}

// destinations yields each real server and sorry server with its service, except for loopback addresses.
func (m *Import) destinations(yield func(*spec.Service, ipvs.Destination) bool) {
	for i := range m.Spec.Services {
		s := &m.Spec.Services[i]
		for _, d := range append(slices.Clone(s.RealServers), spec.RealServer{Destination: s.Health.Sorry}) {
			if d.Addr.IsValid() && !d.Addr.IsLoopback() && !yield(s, d.Destination) {
				return
			}
		}
	}
}

// Servers returns the addresses of all real servers and sorry servers.
func (m *Import) Servers() (out []string) {
	for _, d := range m.destinations {
		if a := d.Addr.String(); !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	return out
}

// Pools returns the pools of the services. An import has none, but a file that was written by hand may.
func (m *Import) Pools() (out []string) {
	for i := range m.Spec.Services {
		if pool := m.Spec.Services[i].Pool; pool != "" && !slices.Contains(out, pool) {
			out = append(out, pool)
		}
	}
	return out
}

// agentKeys returns the VIPs and the tunnel of a real server that the services list with its weight and port. Any other joins the pool.
func (m *Import) agentKeys(server netip.Addr) string {
	if pools := m.Pools(); len(pools) > 0 && !slices.Contains(m.Servers(), server.String()) {
		return "pool: " + quoting.YAML(pools[0])
	}
	var vips []string
	tunnel := ""
	for s, d := range m.destinations {
		if d.Addr != server || d.Forward == ipvs.Masq || !s.VIP().IsValid() {
			continue
		}
		vips = append(vips, quoting.YAML(s.VIP().String()))
		if d.Forward == ipvs.Tunnel {
			tunnel = "\ntunnel:\n  type: " + d.TunnelType.String()
			if d.TunnelType == ipvs.TunnelGUE {
				tunnel += fmt.Sprint("\n  port: ", d.TunnelPort)
			}
			if d.TunnelFlags != ipvs.TunnelNoChecksum {
				tunnel += "\n  checksum: " + strings.Replace(d.TunnelFlags.String(), "checksum", "true", 1)
			}
		}
	}
	slices.Sort(vips)
	return "vips: [" + strings.Join(slices.Compact(vips), ", ") + "]" + tunnel
}

// hostSpecific returns warnings about settings that all directors get, although they have the address of one.
func (m *Import) hostSpecific(c *Cluster) (out []string) {
	if len(c.Directors) == 1 {
		return nil
	}
	inScripts := addressLike.FindAllString(m.director+m.cluster, -1)
	for _, d := range c.Directors {
		if slices.Contains(inScripts, d.Address.String()) {
			out = append(out, fmt.Sprintf("the scripts of all directors use the address %s: check that in each director.yaml.", d.Address))
		}
	}
	for i := range m.Spec.Services {
		for _, check := range m.Spec.Services[i].Checks {
			if check.Bind.IsValid() && !slices.Contains(c.VIPs, check.Bind) {
				return append(out, fmt.Sprintf("checks cannot run on a director without the address %s: remove bind from site.yaml.", check.Bind))
			}
		}
	}
	return out
}

// voterBehindGateway returns a warning if a voter seems to reach a director through the VIP that is the gateway of NAT servers. Its vote
// would be lost together with the active director.
func (m *Import) voterBehindGateway(c *Cluster) []string {
	for _, vip := range m.Spec.VIPs {
		network := vip.Prefix
		if network.IsSingleIP() { // assume the usual size
			network = netip.PrefixFrom(network.Addr(), max(24, network.Bits()/2))
		}
		inside := func(n Node) bool { return network.Contains(n.Address) }
		voter := slices.IndexFunc(c.Voters(), inside)
		if voter < 0 || slices.ContainsFunc(c.Directors, inside) {
			continue
		}
		for _, d := range m.destinations {
			if d.Forward == ipvs.Masq && network.Contains(d.Addr) {
				return []string{fmt.Sprintf("the cluster cannot fail over if the voter %s reaches the directors through the virtual IP %s. "+
					"Run drover init again, with the directors' addresses in that network.", c.Voters()[voter].Address, network.Addr())}
			}
		}
	}
	return nil
}

// globalForwarding returns a warning if the import has NAT. The old setup forwarded for the whole host, perhaps by a script that ends now.
func (m *Import) globalForwarding() []string {
	if len(sysctls.NATServers(&m.Spec)) == 0 {
		return nil
	}
	return []string{"the directors only enable forwarding for the replies of NAT servers. If these reach other networks through them, " +
		"keep forwarding enabled in /etc/sysctl.d, or set gateway: true under director: in each director.yaml."}
}

// Warnings returns what the operator must check before the files of c replace the imported setup.
func (m *Import) Warnings(c *Cluster) (out []string) {
	if len(m.Spec.VIPs) == 0 {
		out = append(out, "the import has no virtual IPs, so the directors will move no address. To change that, add them to vips in site.yaml.")
	}
	if strings.Contains(m.director+m.cluster, "PASSWORD") {
		out = append(out, "the import omits the passwords of scripts: replace PASSWORD in each director.yaml.")
	}
	if m.bare && len(m.Spec.VIPs) > 0 {
		out = append(out, "the file has no settings for directors. If it is from keepalived, import it again, and keep the lines at its top.")
	}
	for _, directive := range m.summary.NotTranslated {
		out = append(out, "not translated: "+directive)
	}
	if m.legacy && (m.FromVRRP() || len(m.summary.NotTranslated) > 0) { // release 0.6 dropped sync settings without a comment
		out = append(out, "the file is from an earlier release. "+
			"Import it again to get keepalived's mail, timeouts, tracked interfaces and sync settings.")
	}
	if m.summary.VirtualMAC {
		out = append(out, "a killed keepalived leaves the virtual IPs on its own interfaces, such as vrrp.51. "+
			"Remove these with ip link delete just before drover apply, or two hosts will have the addresses after a failover.")
	}
	out = slices.Concat(out, m.hostSpecific(c), c.pairWarnings(), m.voterBehindGateway(c), m.globalForwarding())
	for _, a := range m.peers {
		if !c.hasDirector(a) {
			out = append(out, fmt.Sprintf("keepalived also uses %s. Unless that is a director's host, stop keepalived there first.", a))
		}
	}
	for s, d := range m.destinations {
		if d.Forward != ipvs.Masq && !s.VIP().IsValid() && len(c.Servers) > 0 {
			return append(out, "a firewall mark does not identify its virtual IPs: add them to vips in each realserver.yaml.")
		}
	}
	return out
}
