package keepalived

import (
	"cmp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/quoting"
)

// syncKeys maps the options of lvs_sync_daemon to the keys of cluster: sync.
var syncKeys = map[string]string{"id": "id", "maxlen": "max_len", "port": "port", "ttl": "ttl", "group": "group"}

// syncDaemon returns the directive that configures the sync daemon, or nil. keepalived uses the first one, unlike for other keywords.
func (c *converter) syncDaemon() (first *Node) {
	for _, n := range c.globals.Block {
		if n.Words[0] == "lvs_sync_daemon" {
			return n
		}
	}
	for _, v := range c.instances {
		first = cmp.Or(first, v.node.get("lvs_sync_daemon_interface"))
	}
	return first
}

// syncSettings translates "lvs_sync_daemon INTERFACE [[inst] NAME] [OPTION VALUE]...". It returns nil if the defaults apply.
func (c *converter) syncSettings() []string {
	n := c.syncDaemon()
	if n == nil {
		return nil
	}
	var keys []string
	// The default is the interface of the first valid VIP, and VIPs are validated later.
	if len(c.out.VIPs) == 0 || slices.ContainsFunc(c.out.VIPs, func(v importer.VIP) bool { return v.Interface != n.arg(0) }) {
		keys = append(keys, "interface: "+quoting.YAML(n.arg(0)))
	}
	for i := 1; n.arg(i) != ""; i++ {
		switch word := n.arg(i); {
		case syncKeys[word] != "":
			i++
			keys = append(keys, syncKeys[word]+": "+quoting.YAML(n.arg(i)))
		case word == "inst":
			i++
		case i == 2: // the older syntax has the ID after the instance
			keys = append(keys, "id: "+quoting.YAML(word))
		case i > 2:
			n.refuse("%s is ignored: expected inst, id, maxlen, port, ttl or group", word)
		}
	}
	if keys == nil {
		return nil
	}
	line := "  sync: {" + strings.Join(keys, ", ") + "}"
	const file = "director: {interface: eth0}\ncluster:\n  name: a\n  key_file: k\n  voters: [{name: a, address: 192.0.2.1}]\n"
	if _, err := spec.Parse("director.yaml", []byte(file+line)); err != nil {
		n.refuse("the defaults of cluster: sync apply, because the settings would be invalid: %v", err)
		return nil
	}
	return []string{line}
}
