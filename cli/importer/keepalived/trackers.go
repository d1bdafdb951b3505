package keepalived

import (
	"cmp"
	"fmt"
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

// trackedScripts reads the track_script blocks of an instance or a sync group.
func (c *converter) trackedScripts(parent *Node) (out []tracked) {
	for _, line := range parent.entries("track_script") {
		script := c.scripts[line.Words[0]]
		if script == nil {
			line.refuse("unknown vrrp_script %s", line.Words[0])
			continue
		}
		line.done()
		t := tracked{script: line.Words[0]}
		t.readWeight(script.get("weight"))
		t.readWeight(line)
		if !slices.Contains(out, t) {
			out = append(out, t)
		}
	}
	return out
}

// readWeight reads "weight N [reverse|noreverse]" in a line, if it has that.
func (t *tracked) readWeight(n *Node) {
	if n == nil {
		return
	}
	if i := slices.Index(n.Words, "weight"); i >= 0 {
		weight, err := strconv.Atoi(n.arg(i))
		if err != nil || weight < -253 || weight > 253 {
			n.refuse("%q is not a weight between -253 and 253; assuming 0", n.arg(i))
			weight = 0
		}
		if t.weight = max(weight, -weight); weight != 0 {
			n.approximate("the VIPs move to a director whose tracker passes, even if the priorities differ by more than the weight")
		}
	}
	t.reversed = slices.Contains(n.Words[1:], "reverse") || t.reversed && !slices.Contains(n.Words[1:], "noreverse")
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
	script := n.get("script")
	if script == nil {
		n.refuse("it has no script")
		return ""
	}
	command := script.forComment(script.command())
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
	keys += fmt.Sprintf(", fall: %d, rise: %d, user: %s", fall, rise, quoting.YAML(c.scriptUser(n)))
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
