package keepalived

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/internal/textfile"
)

// role is a key of a role hook, with the keyword and the name of the same state in keepalived.
type role struct{ key, keyword, state string }

var roles = []role{
	{"active", "notify_master", "MASTER"},
	{"standby", "notify_backup", "BACKUP"},
	{"fault", "notify_fault", "FAULT"},
	{"stop", "notify_stop", "STOP"},
}

// hooks collects the lines of director: role_hooks.
type hooks struct {
	*converter
	lines []string
	names map[string]bool
}

// roleHooks translates the notify scripts of instances and sync groups.
func (c *converter) roleHooks() []string {
	h := hooks{converter: c, names: map[string]bool{}}
	var syncGroups []*Node
	for _, v := range c.instances {
		h.add(v.node, v.group, "INSTANCE", v.priority)
		if v.sync != nil && !slices.Contains(syncGroups, v.sync) {
			syncGroups = append(syncGroups, v.sync)
			h.add(v.sync, v.group, "GROUP", 0)
		}
	}
	if h.lines == nil {
		return nil
	}
	return append([]string{"  role_hooks: # background processes are killed when a program exits"}, h.lines...)
}

// add adds the hooks of a block: one for each user of the scripts for single states, and one for the script for all states.
func (h *hooks) add(n *Node, group, kind string, priority int64) {
	byUser := map[string][]string{}
	for _, r := range roles {
		if command, user := h.notifyScript(n.get(r.keyword)); command != nil {
			byUser[user] = append(byUser[user], fmt.Sprintf("%s: [%s]", r.key, commandList(command)))
		}
	}
	if backup := n.get("notify_backup"); backup != nil && (n.get("notify_fault") == nil || n.get("notify_stop") == nil || len(byUser) > 1) {
		backup.approximate("it also runs after a fault and at a shutdown, unless its hook has programs for these")
	}
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		h.write(n.arg(0), group, user, byUser[user])
	}
	if command, user := h.notifyScript(n.get("notify")); command != nil {
		var programs []string
		for _, r := range roles {
			arguments := slices.Concat(command, []string{kind, n.arg(0), r.state, strconv.FormatInt(priority, 10)})
			programs = append(programs, fmt.Sprintf("%s: [%s]", r.key, commandList(arguments)))
		}
		h.write(n.arg(0)+"-notify", group, user, programs)
	}
}

// write adds a hook. It has the longest timeout, as keepalived has none.
func (h *hooks) write(name, group, user string, programs []string) {
	h.lines = append(h.lines, fmt.Sprintf("    - {name: %s, user: %s, timeout: 1h%s, %s}",
		unusedName(h.names, name), quoting.YAML(user), h.groupsKey([]string{group}), strings.Join(programs, ", ")))
}

// notifyScript reads a line such as: notify_master "/path/script argument" user group.
func (c *converter) notifyScript(n *Node) (command []string, user string) {
	if n == nil {
		return nil, ""
	}
	command, after := c.command(n)
	user = c.user
	if len(after) > 0 {
		user = after[0]
		if !hasUser(user) {
			n.approximate("keepalived reads the word after the script as a user, and this host has no such user: quote the arguments")
		} else if len(after) > 1 {
			n.checkGroup(user, after[1])
		}
	}
	if command != nil && startsInBackground(command[0]) {
		n.approximate("its background processes are killed when it exits; start them with systemctl or systemd-run")
	}
	return n.forComment(c.runnable(n, command, user)), user
}

var background = regexp.MustCompile(`(?m)^[^#\n]*(\bnohup\b|[^&]&[ \t]*$)`)

// startsInBackground reports whether a shell script on this host starts a process in the background.
func startsInBackground(path string) bool {
	script, _ := textfile.ReadFile(path, textfile.MaxFile) // it may be unreadable for this user
	return bytes.HasPrefix(script, []byte("#!")) && background.Match(script)
}
