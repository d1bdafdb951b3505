package keepalived

import (
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// shellOnly lists words that only a shell understands. keepalived looks for a program of that name, finds none, and disables the script.
var shellOnly = []string{"[[", "if", "for", "while", "until", "case", "!", ":", ".", "source", "exit", "cd", "(", "{"}

// command returns a program with its arguments, nil if keepalived disables it.
func (n *Node) command() []string { return n.commandOf(quotedWords(n.text, false)) }

// commandOf is command for the words of the line.
func (n *Node) commandOf(list []string) []string {
	if len(list) < 2 {
		n.refuse("the program is missing")
		return nil
	}
	argv := quotedWords(list[1], true)
	if len(argv) == 0 {
		n.refuse("the program is missing")
		return nil
	}
	if len(list) > 2 {
		n.approximate("keepalived 2 runs %s without the arguments, as they are not within its quotes", argv[0])
		argv = append(argv, list[2:]...)
	}
	if !utf8.ValidString(strings.Join(argv, " ")) {
		n.refuse("the command has bytes that are not UTF-8, which YAML cannot express: call it from a script")
		return nil
	}
	unquoted := quotedPart.ReplaceAllString(list[1], "")
	switch {
	case strings.HasPrefix(argv[0], "<"): // whether a file can be opened
		return []string{"/bin/sh", "-c", strings.Join(argv, " ")}
	case slices.Contains(shellOnly, argv[0]):
		n.refuse("%s is not a program, and keepalived disables the script: write [/bin/bash, -c, ...]", argv[0])
		return nil
	case strings.ContainsAny(unquoted, "|;<>`") || strings.Contains(unquoted, "&&"):
		n.approximate("a shell runs it: keepalived 2 passes | > and the like as arguments")
		return []string{"/bin/sh", "-c", strings.Join(append([]string{list[1]}, list[2:]...), " ")}
	case !strings.Contains(argv[0], "/"):
		return append([]string{"/usr/bin/env"}, argv...) // which looks for it in the usual directories, as keepalived does
	case argv[0][0] != '/':
		n.refuse("%s is not an absolute path", argv[0])
		return nil
	}
	return argv
}

// quotedPart matches text that a shell takes literally.
var quotedPart = regexp.MustCompile(`'[^']*'|"[^"]*"`)

// scriptUser returns the user as which a program runs.
func (c *converter) scriptUser(n *Node) string {
	u := n.get("user")
	if u == nil || u.arg(0) == "" {
		return c.user
	}
	u.checkGroup(u.arg(0), u.arg(1))
	return u.arg(0)
}

// checkGroup reports the group of a program as not translated, unless it has the name of the user.
func (n *Node) checkGroup(user, group string) {
	if group != "" && group != user {
		n.refuse("programs run with the groups of the user %s instead of the group %s", user, group)
	}
}

func (c *converter) misc(n, _, virtual *Node, ch *spec.Check) []spec.Check {
	path := n.get("misc_path")
	if path == nil {
		n.refuse("it has no misc_path, and keepalived ignores it, too")
		return nil
	}
	argv := path.command()
	if argv == nil {
		return nil
	}
	ch.Kind = checks.ScriptKind
	ch.Script = checks.Script{Command: strings.Join(argv, "\n"), User: c.scriptUser(n)}
	ch.Timeout = min(virtual.get("delay_loop").seconds(20*time.Millisecond, time.Hour, time.Minute), time.Minute)
	if t := n.get("misc_timeout"); t != nil && t.arg(0) != "0" {
		ch.Timeout = t.seconds(10*time.Millisecond, time.Minute, ch.Timeout)
	}
	if n.get("misc_dynamic") != nil {
		ch.Script.Dynamic, ch.Script.Max = true, 253
	}
	return []spec.Check{*ch}
}

// perServer replaces the address and the port of a real server in the arguments of its programs by environment variables, if one check can
// then serve all real servers.
func perServer(checks [][]spec.Check, nodes []*Node) {
	for j := 0; len(checks) > 0 && j < len(checks[0]); j++ {
		var changed []string
		same := true
		for i, l := range checks {
			if j >= len(l) || l[j].Script.Command == "" {
				return
			}
			same = same && l[j].Script.Command == checks[0][j].Script.Command
			changed = append(changed, withVariables(l[j].Script.Command, nodes[i].arg(0), nodes[i].arg(1)))
		}
		if same || len(slices.Compact(slices.Clone(changed))) > 1 {
			continue
		}
		for i := range checks {
			checks[i][j].Script.Command = changed[i]
		}
	}
}

// withVariables returns a shell command that reads the address and the port of its real server from the environment.
func withVariables(command, addr, port string) string {
	args := strings.Split(command, "\n")
	whole := regexp.MustCompile(`(^|[^0-9A-Fa-f.:])` + regexp.QuoteMeta(addr) + `($|[^0-9A-Fa-f.])`)
	for i, arg := range args {
		if port != "" && arg == port {
			args[i] = `"$DROVER_PORT"`
			continue
		}
		arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		arg = whole.ReplaceAllString(arg, `$1'"$$DROVER_RIP"'$2`)
		args[i] = strings.TrimSuffix(strings.TrimPrefix(arg, "''"), "''")
	}
	return "/bin/sh\n-c\nexec " + strings.Join(args, " ")
}
