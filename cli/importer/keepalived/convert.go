package keepalived

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/ipvs"
)

// Options identify the host whose configuration is imported.
type Options struct {
	// ID is the configuration id for lines that start with @, like keepalived's option -i.
	ID string
	// Installed returns the version of keepalived. It is only called for lines that versions read differently, and may be nil.
	Installed func() Version
}

// Read reads a configuration including all included files. It only fails for a file that it cannot read, a template, or an endless
// expansion. Lines that keepalived skips, and directives that a specification cannot represent, are in the report.
func Read(path string, o Options) (*importer.Result, error) {
	d := dialect{installed: func() Version { return 0 }}
	if o.Installed != nil {
		d.installed = sync.OnceValue(o.Installed)
	}
	r := newReader(o.ID, d)
	if err := r.file(path, importer.Place{}, 0); err != nil {
		return nil, err
	}
	var seen map[string]bool
	if r.mainDiffers {
		main := newReader(o.ID, d)
		main.asMain = true
		if err := main.file(path, importer.Place{}, 0); err != nil {
			return nil, err
		}
		seen = readAs(mainProcess, main.out, d, new(Node)).seen
	}
	root, err := parse(r.out, d, seen)
	if err != nil {
		return nil, err
	}
	r.hosts.requireNamed(o.ID)
	noteUnread(root, r.out)
	c := converter{options: o, dialect: d, groups: map[string]*Node{}, scripts: map[string]*Node{}, keys: map[ipvs.Key]int{},
		obstacles: map[[3]string]*program.Obstacle{}, scan: program.KeepalivedScan{}}
	c.all(root)
	return &c.out, nil
}

// converter translates directives into a specification.
type converter struct {
	options   Options
	dialect   dialect
	out       importer.Result
	obstacles map[[3]string]*program.Obstacle // by program, wrapped program and user
	scan      program.KeepalivedScan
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

func (c *converter) all(root *Node) {
	root.skipIf(c.define)
	nodes := root.Block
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
	for _, v := range c.instances {
		c.closeVIPs(v)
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
	c.out.Report = inFileOrder(append(c.out.Report, root.remarks...)).Compact()
}

// define records a block that others refer to by its name, or returns why keepalived does not use it.
func (c *converter) define(n *Node) (unused string) {
	byName := c.scripts
	switch n.Words[0] {
	case "SSL":
		if c.ssl != nil {
			c.ssl.mark(importer.Translated, "a later block replaces it")
		}
		c.ssl = n
		return ""
	case "virtual_server_group":
		byName = c.groups
		if why := validateGroup(n); why != "" {
			return why
		}
	case "vrrp_script":
		if n.find("script") == nil {
			return "it has no script, so keepalived ignores it"
		}
	default:
		return ""
	}
	if byName[n.arg(0)] != nil {
		return "an earlier block has this name, so keepalived does not use this one"
	}
	byName[n.arg(0)] = n
	return ""
}

// inFileOrder sorts notes by their lines, and keeps the order of the files.
func inFileOrder(report importer.Report) importer.Report {
	files := map[string]int{}
	for i := range report {
		if _, seen := files[report[i].File]; !seen {
			files[report[i].File] = len(files)
		}
	}
	slices.SortStableFunc(report, func(a, b importer.Note) int {
		if a.File != b.File {
			return files[a.File] - files[b.File]
		}
		return a.Line - b.Line
	})
	return report
}

// defaults reads the global definitions that other blocks depend on.
func (c *converter) defaults(nodes []*Node) {
	c.iface, c.globals = "eth0", new(Node)
	for _, n := range nodes {
		if n.Words[0] != "global_defs" {
			continue
		}
		if u := n.get("script_user"); u != nil {
			c.checkUser(u)
		}
		if i := n.get("default_interface"); i != nil {
			c.iface = i.arg(0)
		}
		known(n, globals)
		c.globals.Block = append(c.globals.Block, n.Block...)
	}
	c.user = defaultUser(c.globals)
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

// find is like get for one keyword, and records no outcome.
func (n *Node) find(key string) (last *Node) {
	for _, b := range n.Block {
		if b.Words[0] == key {
			last = b
		}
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
		lines = append(lines, list.Block...)
	}
	return lines
}

// number reads the first argument, which the grammar has validated, and limits it to what a specification accepts.
func (n *Node) number(lo, hi, def int64) int64 {
	if n == nil {
		return def
	}
	v, _ := leadingNumber(n.arg(0))
	if limited := min(max(v, lo), hi); limited != v {
		n.refuse("%d is used: must be between %d and %d", limited, lo, hi)
		return limited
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
	switch n.arg(0) {
	case "", "on", "true", "yes":
		return true
	}
	return false
}
