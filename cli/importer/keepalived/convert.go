package keepalived

import (
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/ipvs"
)

// Options identify the host whose configuration is imported.
type Options struct {
	// ID is the configuration id for lines that start with @, like keepalived's option -i.
	ID string
}

// hasUser reports whether a user exists on this host. Scripts run as keepalived_script if it does. Tests replace it.
var hasUser = func(name string) bool {
	_, err := user.Lookup(name)
	return err == nil
}

// Read reads a configuration including all included files. Syntax errors, such as a block without an end, are returned; directives that a
// specification cannot represent are in the report.
func Read(path string, o Options) (*importer.Result, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	r := reader{id: o.ID, params: map[string]string{"_PWD": filepath.Dir(abs), "_INSTANCE": o.ID}}
	if err := r.file(path, importer.Place{}, 0); err != nil {
		return nil, err
	}
	c := converter{options: o, groups: make(map[string]*Node), scripts: make(map[string]*Node)}
	c.all(append(r.out.end(), r.unread...))
	return &c.out, nil
}

// converter translates directives into a specification.
type converter struct {
	options   Options
	out       importer.Result
	groups    map[string]*Node // virtual_server_group by name
	instances []*instance
	scripts   map[string]*Node  // vrrp_script by name
	keys      map[ipvs.Key]int  // index of a service in the result
	user      string            // default user of scripts
	iface     string            // default interface of instances
	parents   map[string]string // the interface below each one that keepalived creates
	ssl       *Node
	globals   *Node // the directives of all global_defs
}

func (c *converter) all(nodes []*Node) {
	c.keys = make(map[ipvs.Key]int)
	for _, n := range nodes { // directives that others refer to come first, regardless of their position
		switch n.Words[0] {
		case "virtual_server_group":
			c.groups[n.arg(0)] = n
		case "vrrp_script":
			c.scripts[n.arg(0)] = n
		case "SSL":
			c.ssl = n
		}
	}
	c.defaults(nodes)
	c.parents = c.parentInterfaces(nodes)
	for _, n := range nodes {
		switch n.Words[0] {
		case "vrrp_instance":
			c.vrrp(n)
		case "virtual_server":
			c.virtualServer(n)
		}
	}
	c.assignGroups(nodes)
	if own := slices.Concat(c.roleHooks(), c.mailSink(nodes)); len(own) > 0 {
		c.out.Director = append([]string{"director:"}, own...)
	}
	c.out.Director = append(c.out.Director, c.clusterSettings()...)
	for _, n := range nodes {
		if keywords := map[string]map[string]handling{"vrrp_instance": vrrpKeywords, "vrrp_sync_group": syncGroup}[n.Words[0]]; keywords != nil {
			known(n, keywords)
		}
	}
	known(&Node{Block: nodes}, top)
	for _, v := range c.instances {
		if v.first < v.end {
			report := importer.Report(v.node.notes(nil))
			c.out.VIPs[v.first].Report = &report
		}
	}
	for _, n := range nodes {
		c.out.Report = n.notes(c.out.Report)
	}
	slices.SortStableFunc(c.out.Report, func(a, b importer.Note) int {
		if a.File != b.File {
			return 0
		}
		return a.Line - b.Line
	})
	c.out.Report = c.out.Report.Compact()
}

// defaults reads the global definitions that other blocks depend on.
func (c *converter) defaults(nodes []*Node) {
	c.user, c.iface, c.globals = "root", "eth0", new(Node)
	if hasUser("keepalived_script") {
		c.user = "keepalived_script"
	}
	for _, n := range nodes {
		if n.Words[0] != "global_defs" {
			continue
		}
		if u := n.get("script_user"); u != nil && u.arg(0) != "" {
			c.user = u.arg(0)
			u.checkGroup(c.user, u.arg(1))
		}
		if i := n.get("default_interface"); i != nil && i.arg(0) != "" {
			c.iface = i.arg(0)
		}
		known(n, globals)
		c.globals.Block = append(c.globals.Block, n.Block...)
	}
	for _, n := range c.globals.Block {
		if n.Words[0] == "lvs_timeouts" {
			c.readTimeouts(n)
		}
	}
}

// readTimeouts reads "lvs_timeouts [tcp SECONDS] [tcpfin SECONDS] [udp SECONDS]". 0 keeps the kernel's value.
func (c *converter) readTimeouts(n *Node) {
	const longest = 31 * 24 * 3600
	t := &c.out.Timeouts
	fields := map[string]*time.Duration{"tcp": &t.TCP, "tcpfin": &t.TCPFin, "udp": &t.UDP}
	for i := 0; n.arg(i) != ""; i += 2 {
		seconds, err := strconv.ParseUint(n.arg(i+1), 10, 32)
		if field := fields[n.arg(i)]; field != nil && err == nil && seconds <= longest {
			*field = time.Duration(seconds) * time.Second
		} else {
			n.refuse("%s is ignored: expected tcp, tcpfin or udp, and 0 to %d seconds", n.arg(i), longest)
		}
	}
}

// known marks a block and its remaining directives according to their keywords.
func known(n *Node, keywords map[string]handling) {
	n.done()
	for _, b := range n.Block {
		if b.outcome != 0 {
			continue
		}
		if f, ok := keywords[b.Words[0]]; ok {
			b.mark(f.outcome, f.why)
		}
	}
}

// get returns the last directive with a keyword in a block, nil if there is none. Earlier ones have no effect.
func (n *Node) get(keys ...string) *Node {
	if n == nil {
		return nil
	}
	var last *Node
	for _, b := range n.Block {
		if slices.Contains(keys, b.Words[0]) {
			if last != nil {
				last.mark(importer.Translated, "a later line replaces it")
			}
			last = b
		}
	}
	if last != nil {
		last.done()
	}
	return last
}

// entries returns the lines of all blocks with a keyword. keepalived adds up such lists, whereas a later value replaces an earlier one.
func (n *Node) entries(key string) (lines []*Node) {
	for _, list := range n.Block {
		if list.Words[0] != key {
			continue
		}
		list.done()
		if !list.HasBlock {
			list.refuse("expected a block with one entry on each line")
		}
		lines = append(lines, list.Block...)
	}
	return lines
}

// number reads the first argument, which must be a whole number.
func (n *Node) number(lo, hi, def int64) int64 {
	if n == nil {
		return def
	}
	v, err := strconv.ParseInt(n.arg(0), 10, 64)
	if err != nil || v < lo || v > hi {
		n.refuse("%q is not a number between %d and %d; assuming %d", n.arg(0), lo, hi, def)
		return def
	}
	return v
}

// seconds reads the first argument, a time in seconds that may have a fraction, and limits it to lo and hi.
func (n *Node) seconds(lo, hi, def time.Duration) time.Duration {
	if n == nil {
		return def
	}
	v, err := strconv.ParseFloat(n.arg(0), 64)
	if err != nil || !(v >= 0 && v < 1e9) {
		n.refuse("%q is not a time in seconds; assuming %s", n.arg(0), def)
		return def
	}
	d := time.Duration(v * float64(time.Second)).Round(time.Millisecond)
	if b := min(max(d, lo), hi); b != d {
		n.approximate("%s is used: must be between %s and %s", b, lo, hi)
		return b
	}
	return d
}

// on reads a boolean, which may have no value.
func (n *Node) on() bool {
	if n == nil {
		return false
	}
	switch strings.ToLower(n.arg(0)) {
	case "", "on", "true", "yes":
		return true
	}
	return false
}
