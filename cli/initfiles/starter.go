// Package initfiles writes the configuration files of a new cluster, for all of its hosts.
package initfiles

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/keyref"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/quoting"
)

// agentPort is the gossip port of the agent on a director's host, because the director uses the default port.
const agentPort = clusterconf.DefaultPort + 1

// Node is a director or a real server.
type Node struct {
	Name    string
	Address netip.Addr
}

// Cluster describes the cluster for which files are written.
type Cluster struct {
	VIPs      []netip.Addr
	Directors []Node
	Servers   []Node
	Witnesses []Node // at most one: a host that only votes
	Interface string // of the directors, for the VIPs
	Pool      string // of the real servers; "" for web
	Port      uint16 // of the service; with Floating, the port that a tracker checks on each director, or 0 for no tracker
	Protocol  string // [TCP] or [UDP]; "" for the usual ones of Port
	Writes    string // [WritesOne] or [WritesAll]: the real servers that get clients; "" if the operator has not chosen

	Bits     map[netip.Addr]int // prefix lengths of the VIPs that were written with one
	Floating bool               // there are no real servers: the VIPs are for programs on the directors
	Priority bool               // mode: priority, for two directors without a third vote
	Keep     bool               // without_majority: keep

	VIPInterfaces map[netip.Addr]string // of the VIPs that are not on Interface

	Import *Import // has the specification and the directors' settings; nil for a new site
}

// Host has the configuration files of one host, by their names below /etc/drover.
type Host struct {
	Address netip.Addr
	Roles   []string // the names of its nodes
	Daemons []string // the units to start
	Files   map[string]string
	Dir     string // its directory in the set
	Restart bool   // its agent is running, and its file has changed
	// Joined has the pools that its running agent joins. The file on the host may have changed since it was copied there.
	Joined  []string
	Private bool // its files may contain passwords
}

// ParseVIPs parses VIPs, each with an optional prefix length, and stores them in c.
func (c *Cluster) ParseVIPs(list []string) error {
	c.VIPs, c.Bits = nil, make(map[netip.Addr]int)
	for _, text := range list {
		address, length, found := strings.Cut(text, "/")
		a, err := parseAddress(address)
		if err != nil {
			return err
		}
		if found {
			bits, err := strconv.Atoi(length)
			if err != nil || bits < 1 || bits > a.BitLen() {
				return fmt.Errorf("%q: the prefix length must be 1 to %d", text, a.BitLen())
			}
			c.Bits[a] = bits
		}
		c.VIPs = append(c.VIPs, a)
	}
	return nil
}

// parseAddress parses the address of a host or a VIP.
func parseAddress(text string) (netip.Addr, error) {
	a, err := netip.ParseAddr(text)
	if err != nil || a.Zone() != "" {
		return a, fmt.Errorf("%q is not an address such as 10.0.0.11", text)
	}
	a = a.Unmap()
	return a, spec.CheckUnicast(a)
}

// ParseNodes parses nodes written as ADDRESS or NAME=ADDRESS. Nodes without a name are called prefix1, prefix2 and so on; with an
// empty prefix, their names stay empty.
func ParseNodes(list []string, prefix string) ([]Node, error) {
	var out []Node
	for i, text := range list {
		name, address, named := strings.Cut(text, "=")
		if !named {
			name, address = fmt.Sprint(prefix, i+1), name
		}
		a, err := parseAddress(address)
		switch {
		case err != nil:
			return nil, err
		case !named && prefix == "":
			name = ""
		case !clusterconf.ValidName(name):
			return nil, fmt.Errorf("%q: a name must be %s", name, clusterconf.NameRule)
		}
		out = append(out, Node{name, a})
	}
	return out, nil
}

// CheckConflicts returns an error if hosts, names or VIPs contradict each other. The cluster may be incomplete.
func (c *Cluster) CheckConflicts() error {
	names, vips := make(map[string]bool), make(map[netip.Addr]bool)
	for _, v := range c.VIPs {
		if vips[v] {
			return fmt.Errorf("%s is listed twice", v)
		}
		vips[v] = true
	}
	for _, list := range [][]Node{c.Directors, c.Servers, c.Witnesses} {
		seen := make(map[netip.Addr]bool)
		for _, n := range list {
			switch {
			case names[n.Name]:
				return fmt.Errorf("two nodes are called %s: write NAME=ADDRESS to give each its own name", n.Name)
			case seen[n.Address]:
				return fmt.Errorf("%s is listed twice", n.Address)
			case vips[n.Address]:
				return fmt.Errorf("%s is the address of %s: a virtual IP must be an address that no host has", n.Address, n.Name)
			}
			names[n.Name], seen[n.Address] = true, true
		}
	}
	switch {
	case len(c.Directors) > clusterconf.MaxVoters:
		return fmt.Errorf("%d directors: at most %d", len(c.Directors), clusterconf.MaxVoters)
	case len(c.Witnesses) > 1:
		return fmt.Errorf("%d witnesses: at most one", len(c.Witnesses))
	case len(c.Witnesses) == 1 && len(c.Directors)%2 == 1:
		return fmt.Errorf("a witness is only useful with an even number of directors, not with %d", len(c.Directors))
	case len(c.Witnesses) == 1 && slices.ContainsFunc(slices.Concat(c.Directors, c.Servers), func(n Node) bool { return n.Address == c.Witnesses[0].Address }):
		return fmt.Errorf("%s is a director or a real server: a witness must be on another host", c.Witnesses[0].Address)
	}
	return nil
}

// NeedsWitness reports whether two directors have no third vote, because no real server runs on another host.
func (c *Cluster) NeedsWitness() bool {
	return !c.Priority && len(c.Directors) == 2 && len(c.Voters()) == 2
}

// Validate returns an error if the cluster could not work.
func (c *Cluster) Validate() error {
	if err := cmp.Or(c.CheckConflicts(), c.CheckPair(), c.checkWrites()); err != nil {
		return err
	}
	switch {
	case len(c.VIPs) == 0 && c.Import == nil:
		return fmt.Errorf("a virtual IP is missing")
	case c.Floating && len(c.Directors) < 2:
		return fmt.Errorf("a floating address needs at least two directors")
	case c.Priority && (len(c.Directors) != 2 || len(c.Witnesses) > 0):
		return fmt.Errorf("mode priority is only for two directors without a witness: with a third vote, use the default mode, which is safe")
	case len(c.Directors) == 0 || len(c.Servers) == 0 && !c.Floating && c.Import == nil:
		return fmt.Errorf("at least one director and one real server are needed")
	case c.NeedsWitness():
		return fmt.Errorf("two directors need a third vote: add a real server or a witness on a third host")
	}
	site, err := spec.ParseSpec("site.yaml", []byte(c.site())) // knows which addresses of a subnet are usable
	if err != nil {
		return err
	}
	director, err := spec.Parse(directorFile, []byte(c.directorText(0))) // knows what an interface may be called
	if err == nil {
		_, err = director.With(site) // knows the groups, and which scripts may run
	}
	if err == nil {
		err = director.Director.PermitChange(new(spec.Spec), &site.Spec)
	}
	return err
}

// Voters returns the directors and, if their number is even, the witness or a real server on a host of its own, so that a majority survives
// the loss of any host.
func (c *Cluster) Voters() []Node {
	out := slices.Concat(c.Directors, c.Witnesses)
	if len(out)%2 == 0 && !c.Priority {
		for _, s := range c.Servers {
			if !c.hasDirector(s.Address) {
				return append(out, s)
			}
		}
	}
	return out
}

// hasDirector reports whether the host with an address has a director.
func (c *Cluster) hasDirector(a netip.Addr) bool {
	return slices.ContainsFunc(c.Directors, func(d Node) bool { return d.Address == a })
}

// Hosts returns the files of each host. key is the cluster key.
func (c *Cluster) Hosts(key string) []Host {
	var out []Host
	host := func(a netip.Addr) *Host {
		i := slices.IndexFunc(out, func(h Host) bool { return h.Address == a })
		if i < 0 {
			i = len(out)
			out = append(out, Host{Address: a, Dir: a.String(), Files: map[string]string{KeyFile: key + "\n"}, Private: c.Import != nil})
		}
		return &out[i]
	}
	voters := c.votingSettings()
	for i, d := range c.Directors {
		h := host(d.Address)
		h.add(d.Name, "drover-director", directorFile, c.directorText(i))
		h.put("site.yaml", "specification", c.site())
	}
	agent := func(n Node, serves string) {
		own := n.Address.String()
		if c.hasDirector(n.Address) {
			own = netip.AddrPortFrom(n.Address, agentPort).String()
		}
		peers := voters
		if !slices.Contains(c.Voters(), n) {
			peers = c.label() + joinLine(c.directorAddresses())
		}
		text := fmt.Sprintf("%s\ncluster:\n  name: %s\n  address: %s\n  key_file: cluster.key\n%s", serves, quoting.YAML(n.Name),
			quoting.YAML(own), peers)
		host(n.Address).add(n.Name, "drover-realserver", agentFile, text)
	}
	for _, s := range c.Servers {
		if c.Import != nil {
			agent(s, c.Import.agentKeys(s.Address))
		} else {
			agent(s, c.agentKeys())
		}
	}
	for _, w := range c.Witnesses {
		agent(w, "vips: [] # a witness only votes")
	}
	return out
}

// usesShortcut reports whether the directors get director.shortcut, which only helps TCP services. Imported sites keep the kernel's
// counters, which other tools may read.
func (c *Cluster) usesShortcut() bool {
	if c.Floating || c.Import != nil {
		return false
	}
	r := c.recipe()
	return r == nil || !slices.ContainsFunc(r.services, func(s recipeService) bool { return slices.Contains(s.keys, udp) })
}

// directorText returns the file of director i.
func (c *Cluster) directorText(i int) string {
	director, election := fmt.Sprintf("director: {interface: %s}\n", quoting.YAML(c.Interface)), c.trackers()
	if c.usesShortcut() {
		director = "# The shortcut is a BPF fast path that saves CPU time for busy connections. The kernel's IPVS counters,\n" +
			"# which ipvsadm and node_exporter read, then miss most packets. It steps aside for a firewall's limits and quotas.\n" +
			fmt.Sprintf("director: {interface: %s, shortcut: true}\n", quoting.YAML(c.Interface))
	}
	if c.Import != nil {
		director = fmt.Sprintf("director:\n  interface: %s\n%s", quoting.YAML(c.Interface), c.Import.director)
		election = c.Import.election(i, len(c.Directors))
	}
	if c.Keep {
		election = "  without_majority: keep\n" + election
	}
	return fmt.Sprintf("%scluster:\n  name: %s\n  key_file: cluster.key\n%s%s", director, quoting.YAML(c.Directors[i].Name),
		c.votingSettings(), election)
}

func (h *Host) add(name, unit, file, text string) {
	h.Roles, h.Daemons = append(h.Roles, name), append(h.Daemons, unit)
	h.put(file, strings.TrimSuffix(file, ".yaml"), "# Written by \"drover init\". \"man "+unit+".yaml\" has every key.\n"+text)
}

// schemas builds the JSON Schema of each kind of file on first use, instead of once for each host.
var schemas = sync.OnceValue(func() map[string]func() string {
	out := map[string]func() string{}
	for _, f := range keyref.Files() {
		out[f.Kind] = sync.OnceValue(func() string { return string(f.Schema()) })
	}
	return out
})

// put adds a file of a kind, with its JSON Schema for editors.
func (h *Host) put(file, kind, text string) {
	ref := keyref.Find(kind)
	h.Files[file], h.Files[ref.SchemaName()] = ref.EditorComment()+text, schemas()[kind]()
}

func (c *Cluster) directorAddresses() (out []netip.AddrPort) {
	for _, d := range c.Directors {
		out = append(out, netip.AddrPortFrom(d.Address, clusterconf.DefaultPort))
	}
	return out
}

// joinLine returns the line that a node without a vote has in place of the voters.
func joinLine(directors []netip.AddrPort) string {
	var list []string
	for _, at := range directors {
		list = append(list, formatAddress(at))
	}
	return "  join: [" + strings.Join(list, ", ") + "] # one that responds is enough\n"
}

// formatAddress returns a gossip address as a YAML value, without the default port.
func formatAddress(at netip.AddrPort) string {
	if at.Port() == clusterconf.DefaultPort {
		return quoting.YAML(at.Addr().String())
	}
	return quoting.YAML(at.String())
}

// label returns the line with the label of the cluster; "" for the default.
func (c *Cluster) label() string {
	if c.Import == nil {
		return ""
	}
	return c.Import.label
}

// votingSettings returns the lines that must be equal on all voters, because they ignore each other otherwise.
func (c *Cluster) votingSettings() string {
	var b strings.Builder
	if c.Priority {
		b.WriteString("  mode: priority # WARNING: if the two directors cannot reach each other, both hold the VIPs\n")
	}
	b.WriteString("  voters: # the same on all voters\n")
	for _, v := range c.Voters() {
		role := ""
		if !slices.Contains(c.Directors, v) {
			role = ", director: false"
		}
		fmt.Fprintf(&b, "    - {name: %s, address: %s%s}\n", quoting.YAML(v.Name), quoting.YAML(v.Address.String()), role)
	}
	if c.Import != nil {
		b.WriteString(c.Import.voting)
	}
	return c.label() + b.String()
}

// trackers returns the lines that make floating addresses follow a program on the directors.
func (c *Cluster) trackers() string {
	const tracker = "- {name: port-%d, check: {type: tcp, port: %[1]d}, await_close: true, every: 500ms, required: false}\n"
	switch {
	case !c.Floating:
		return ""
	case c.Port == 0:
		return fmt.Sprintf("  # To move the VIPs when a program on this host fails:\n  # trackers:\n  #   "+tracker, 443)
	}
	return "  trackers: # the VIPs move to a host on which this port of 127.0.0.1 responds, and stay if there is none\n    " +
		fmt.Sprintf(tracker, c.Port)
}

// site returns the specification for "drover apply".
func (c *Cluster) site() string {
	if c.Import != nil {
		return c.Import.site
	}
	var b strings.Builder
	b.WriteString("# The specification of the cluster: \"drover apply -f site.yaml\" on one director applies it to all.\nvips: [")
	for i, v := range c.VIPs {
		if i > 0 {
			b.WriteString(", ")
		}
		text := v.String()
		if bits, ok := c.Bits[v]; ok {
			text = netip.PrefixFrom(v, bits).String()
		}
		text = quoting.YAML(text)
		more := ""
		if link := c.VIPInterfaces[v]; link != "" {
			more = ", interface: " + quoting.YAML(link)
		}
		if !c.Floating { // the SSH of a director must not answer at a public address
			more += ", other_ports: closed"
		}
		if more != "" {
			text = "{address: " + text + more + "}"
		}
		b.WriteString(text)
	}
	if c.Floating {
		return b.String() + "]\nservices: []\n"
	}
	b.WriteString("]\n")
	for line := range strings.Lines(c.Advice()) {
		b.WriteString("# " + strings.TrimSpace(line) + "\n")
	}
	b.WriteString("services:\n")
	check := "tcp"
	if c.Port == 80 {
		check = "{type: http, " + httpTiming + "}"
	}
	if slices.Contains(httpPorts, c.Port) { // wlc counts closed connections for minutes, and so floods a server that returns
		check += ", " + inTurn
	}
	members := c.memberKeys()
	for i, v := range c.VIPs {
		name := cmp.Or(c.Pool, "web")
		if i > 0 {
			name = fmt.Sprint(name, i+1)
		}
		if r := c.recipe(); r != nil {
			for _, s := range r.services {
				b.WriteString(s.format(name, quoting.YAML(v.String()), c.Port, members))
			}
			continue
		}
		fmt.Fprintf(&b, "  - {name: %s, address: %s, port: %d, checks: %s, %s}\n", quoting.YAML(name), quoting.YAML(v.String()), c.Port, check,
			strings.Join(members, ", "))
	}
	return b.String()
}

func (c *Cluster) poolKey() string { return "pool: " + quoting.YAML(cmp.Or(c.Pool, "web")) }
