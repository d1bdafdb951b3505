package keepalived

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/quoting"
)

// tracked is a vrrp_script or an interface, as an instance or a sync group tracks it.
type tracked struct {
	script   string
	iface    string // instead of script
	weight   int    // 0: the script must succeed
	reversed bool
}

// trackedEntries returns the lines of track_script or track_interface that keepalived uses. unknown returns why it does not find a name.
func trackedEntries(parent *Node, keyword string, unknown func(line *Node) string) (out []*Node) {
	seen := map[string]bool{}
	for _, line := range parent.entries(keyword) {
		line.done()
		switch why := unknown(line); {
		case why != "":
			line.refuse("%s, so keepalived ignores the line", why)
		case seen[line.Words[0]]:
			line.approximate("an earlier line has this name, so keepalived ignores this one")
		case len(line.Words) > 1 && (line.arg(0) != "weight" || line.arg(1) == ""):
			line.refuse("expected a name and optionally weight NUMBER, so keepalived ignores the line")
		default:
			seen[line.Words[0]] = true
			out = append(out, line)
		}
	}
	return out
}

// readTracked reads what an instance and its sync group track. If both have a tracker, the group's weight applies, unless the
// instance requires it.
func (c *converter) readTracked(v *instance) {
	keepsWeights := v.sync == nil || v.sync.find("sync_group_tracking_weight") != nil || v.sync.find("global_tracking") != nil
	for line, t := range c.trackedIn(v.node) {
		switch {
		case t.weight == 0 || (keepsWeights && !v.owner):
		case !keepsWeights && t.iface != "":
			line.approximate("keepalived ignores its weight in a sync group without sync_group_tracking_weight")
			t.weight = 0
		default:
			line.refuse("keepalived does not track it: a weight has no effect with priority 255, or in a sync group without " +
				"sync_group_tracking_weight")
			continue
		}
		v.tracked = append(v.tracked, t)
	}
	if v.sync == nil {
		return
	}
	hasOwner := slices.ContainsFunc(c.instances, func(o *instance) bool { return o.sync == v.sync && o.owner })
	for line, t := range c.trackedIn(v.sync) {
		if hasOwner && t.weight != 0 {
			line.approximate("keepalived ignores its weight, as an instance of the group has priority 255")
			t.weight = 0
		}
		i := slices.IndexFunc(v.tracked, func(o tracked) bool { return o.script == t.script && o.iface == t.iface })
		if i < 0 {
			v.tracked = append(v.tracked, t)
		} else if v.tracked[i].weight != 0 {
			v.tracked[i] = t
		}
	}
}

// trackedIn yields the scripts and interfaces that an instance or a sync group tracks, with their lines.
func (c *converter) trackedIn(parent *Node) iter.Seq2[*Node, tracked] {
	return func(yield func(*Node, tracked) bool) {
		scripts := trackedEntries(parent, "track_script", c.unknownScript)
		interfaces := trackedEntries(parent, "track_interface", func(*Node) string { return "" })
		for i, line := range slices.Concat(scripts, interfaces) {
			t := tracked{iface: cmp.Or(c.parents[line.Words[0]], line.Words[0])}
			if i < len(scripts) {
				t = tracked{script: line.Words[0]}
				t.readWeight(c.scripts[t.script].get("weight"))
			}
			t.readWeight(line)
			if !yield(line, t) {
				return
			}
		}
	}
}

func (c *converter) unknownScript(line *Node) string {
	switch script := c.scripts[line.Words[0]]; {
	case script == nil:
		return "no usable vrrp_script has this name"
	case script.order > line.order:
		return "its vrrp_script only follows later"
	}
	return ""
}

// readWeight reads "weight N [reverse|noreverse]" in a line, if it has that.
func (t *tracked) readWeight(n *Node) {
	if n == nil || !slices.Contains(n.Words, "weight") {
		return
	}
	i := slices.Index(n.Words, "weight")
	weight, _ := leadingNumber(n.arg(i))
	if weight < -254 || weight > 254 {
		n.refuse("%q is not a weight between -253 and 253, so keepalived ignores it", n.arg(i))
	} else {
		t.weight = int(min(max(weight, -weight), 253))
	}
	if weight != 0 {
		n.approximate("the VIPs move to a director whose tracker passes, even if the priorities differ by more than the weight")
	}
	t.reversed = n.arg(i+1) == "reverse" || (t.reversed && n.arg(i+1) != "noreverse")
}

// trackers returns the lines of cluster: trackers. Each applies to the groups of the instances that track it.
func (c *converter) trackers() (lines []string) {
	var all []tracked
	groups := map[tracked][]string{}
	for _, v := range c.instances {
		for _, t := range v.tracked {
			if groups[t] == nil {
				all = append(all, t)
			}
			if !slices.Contains(groups[t], v.group) {
				groups[t] = append(groups[t], v.group)
			}
		}
	}
	names := map[string]bool{}
	for _, t := range all {
		if keys := c.trackerKeys(t); keys != "" {
			name := unusedName(names, cmp.Or(t.script, "link-"+t.iface))
			lines = append(lines, fmt.Sprintf("    - {name: %s, %s%s}", name, keys, c.groupsKey(groups[t])))
		}
	}
	if lines == nil {
		return nil
	}
	return append([]string{"  trackers:"}, lines...)
}

// trackerKeys returns the keys of a tracker other than its name and groups, or "" if keepalived would not run it.
func (c *converter) trackerKeys(t tracked) string {
	if t.iface != "" {
		return c.interfaceKeys(t)
	}
	n := c.scripts[t.script]
	n.done()
	n.get("init_fail")
	script, user := n.get("script"), c.scriptUser(n)
	command := script.forComment(c.checkCommand(script, user))
	if command == nil {
		return ""
	}
	fall, rise := n.get("fall").number(1, 100, 1), n.get("rise").number(1, 100, 1)
	if t.reversed {
		command, fall, rise = append([]string{"/bin/sh", "-c", `! "$@"`, "sh"}, command...), rise, fall
	}
	every := n.get("interval").seconds(10*time.Millisecond, time.Hour, time.Second)
	keys := fmt.Sprintf("command: [%s], every: %s", commandList(command), every)
	if timeout := n.get("timeout"); timeout != nil || every != time.Second {
		keys += fmt.Sprintf(", timeout: %s", timeout.seconds(10*time.Millisecond, time.Hour, every))
	}
	keys += fmt.Sprintf(", fall: %d, rise: %d, user: %s", fall, rise, quoting.YAML(user))
	keys += t.weightKeys()
	if importer.SelectsRole(command...) {
		keys += ", selects_role: true"
	}
	return keys
}

// weightKeys returns the keys that make a tracker optional; "" if it is required.
func (t *tracked) weightKeys() string {
	if t.weight == 0 {
		return ""
	}
	return fmt.Sprintf(", required: false, weight: %d", t.weight)
}

// groupsKey returns the key that limits a tracker or hook to some groups, or "" if it applies to all.
func (c *converter) groupsKey(groups []string) string {
	if len(groups) == len(c.groupNames()) {
		return ""
	}
	return ", groups: [" + commandList(groups) + "]"
}

// unusedName returns a valid name that resembles the wanted one, and adds it to those that are taken.
func unusedName(taken map[string]bool, wanted string) string {
	base := groupName(wanted[:min(len(wanted), 55)])
	name := base
	for i := 2; taken[name]; i++ {
		name = base + "-" + strconv.Itoa(i)
	}
	taken[name] = true
	return name
}

// forComment returns the command of a line without its passwords, as the settings for directors are a comment in the result.
func (n *Node) forComment(command []string) []string {
	text := strings.Join(command, "\x00")
	if hidden := importer.HidePasswords(text); hidden != text {
		n.approximate("replace PASSWORD in its command by the password")
		return strings.Split(hidden, "\x00")
	}
	return command
}

func commandList(args []string) string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = quoting.YAML(a)
	}
	return strings.Join(out, ", ")
}
