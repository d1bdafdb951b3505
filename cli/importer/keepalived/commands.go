package keepalived

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/api/spec"
)

// shellOnly lists words that only a shell understands. keepalived looks for a program of that name, finds none, and disables the script.
var shellOnly = []string{"[[", "if", "for", "while", "until", "case", "!", ":", ".", "source", "exit", "cd", "(", "{"}

// shellOperator matches an argument that its author has probably meant for a shell.
var shellOperator = regexp.MustCompile("^(\\|\\|?|&&|;|[12&]?>.*|<|`.*|\\$\\(.*)$")

// commandLine returns the arguments of the command in a line, and the words after it. The line has two levels of quotes. If twice is set,
// escape sequences are decoded on both.
func commandLine(text string, twice bool) (argv, after []string) {
	list := quotedWords(text, twice)
	if len(list) < 2 {
		return nil, nil
	}
	return quotedWords(list[1], true), list[2:]
}

// hasCommand is the validator for lines with a command.
func hasCommand(n *Node) (string, bool) {
	older, _ := commandLine(n.text, true)
	newer, _ := commandLine(n.text, false)
	if len(older)+len(newer) == 0 {
		return "the program is missing, or a quote is not closed, so keepalived ignores the line or does not start", false
	}
	return "", true
}

// command returns the program of a line with the arguments that keepalived gives it, and the words after it. argv is nil if keepalived
// runs nothing on any host.
func (c *converter) command(n *Node) (argv, after []string) {
	argv, after = commandLine(n.text, true)
	if newer, newerAfter := commandLine(n.text, false); !slices.Equal(argv, newer) {
		n.approximate("keepalived removes backslashes twice before %s, and once from then on; %s", unescapesOnce, c.dialect)
		if c.dialect.has(unescapesOnce) {
			argv, after = newer, newerAfter
		}
	}
	if len(argv) == 0 {
		n.refuse("the program is missing, or a quote is not closed")
		return nil, nil
	}
	if i := slices.IndexFunc(argv[1:], shellOperator.MatchString); i >= 0 {
		argv = c.withOperator(n, argv, argv[i+1])
	}
	switch {
	case !utf8.ValidString(strings.Join(argv, " ")):
		n.refuse("the command has bytes that are not UTF-8, which YAML cannot express: call it from a script")
	case strings.HasPrefix(argv[0], "<"): // whether a file can be opened
		return []string{"/bin/sh", "-c", strings.Join(argv, " ")}, after
	case slices.Contains(shellOnly, argv[0]):
		n.refuse("%s is not a program, and keepalived disables the script: write [/bin/bash, -c, ...]", argv[0])
	case !strings.Contains(argv[0], "/"):
		return append([]string{"/usr/bin/env"}, argv...), after // which looks for it in the usual directories, as keepalived does
	case argv[0][0] != '/':
		n.refuse("%s is not an absolute path", argv[0])
	default:
		return argv, after
	}
	return nil, nil
}

// withOperator returns a command that has an operator of the shell as a word of its own.
func (c *converter) withOperator(n *Node, argv []string, operator string) []string {
	installed, line := c.dialect.installed(), quotedWords(n.text, false)
	if installed >= startsNoShell || len(line) < 2 {
		n.approximate("keepalived %s starts no shell, unlike those before %s, so %s gets %.2s as an argument: for a shell, write "+
			"[/bin/sh, -c, ...]", installed, startsNoShell, argv[0], operator)
		return argv
	}
	n.approximate("a shell runs it, as in keepalived before %s; later versions pass %.2s as an argument", startsNoShell, operator)
	return []string{"/bin/sh", "-c", line[1]}
}

func singleQuoted(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// withoutNewlines returns a command with the same effect whose arguments have no newline, as a specification requires.
func withoutNewlines(argv []string) []string {
	if !strings.Contains(strings.Join(argv, ""), "\n") {
		return argv
	}
	line := "exec"
	for _, arg := range argv {
		line += " " + strings.ReplaceAll(singleQuoted(arg), "\n", `'"${IFS#??}"'`) // a shell starts with blank, tab and newline in IFS
	}
	return []string{"/bin/sh", "-c", line}
}

// perServer replaces the address and the port of a real server in the arguments of its programs by environment variables, if one check can
// then serve all real servers.
func perServer(checks [][]spec.Check, nodes []*Node) {
	for j := 0; len(checks) > 0 && j < len(checks[0]); j++ {
		lacks := func(l []spec.Check) bool { return j >= len(l) || l[j].Script.Command == "" }
		differs := func(l []spec.Check) bool { return l[j].Script.Command != checks[0][j].Script.Command }
		if slices.ContainsFunc(checks, lacks) || !slices.ContainsFunc(checks, differs) {
			continue
		}
		var changed []string
		for i, l := range checks {
			changed = append(changed, withVariables(l[j].Script.Command, nodes[i].arg(0), nodes[i].arg(1)))
		}
		if len(slices.Compact(changed)) > 1 {
			continue
		}
		for i := range checks {
			checks[i][j].Script.Command = changed[0]
		}
	}
}

// withVariables returns a shell command that reads the address and the port of its real server from the environment.
func withVariables(command, addr, port string) string {
	args := strings.Split(command, "\n")
	whole := regexp.MustCompile(`(^|[^0-9A-Fa-f.:])` + regexp.QuoteMeta(addr) + `($|[^0-9A-Fa-f.])`)
	for i, arg := range args {
		switch {
		case arg == "":
			args[i] = "''"
		case arg == port:
			args[i] = `"$DROVER_PORT"`
		case arg == addr:
			args[i] = `"$DROVER_RIP"`
		default:
			args[i] = whole.ReplaceAllString(singleQuoted(arg), `$1'"$$DROVER_RIP"'$2`)
		}
	}
	return "/bin/sh\n-c\nexec " + strings.Join(args, " ")
}
