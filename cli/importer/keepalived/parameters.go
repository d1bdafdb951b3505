package keepalived

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// parameter is the value of a definition.
type parameter struct {
	value     string
	multiline bool // it is only substituted at the end of a line
}

var (
	// reference matches the start of $NAME and ${NAME}.
	reference = regexp.MustCompile(`\$\{?([A-Za-z_]\w*)`)
	// wholeReference matches at a $: $NAME with the character that ends it, or ${NAME} with optional arguments.
	wholeReference = regexp.MustCompile(`^\$(?:([A-Za-z_]\w*)(?:$|[ \t,)])|\{([A-Za-z_]\w*)((?: +\w+)*) *\})`)
	definitionLine = regexp.MustCompile(`^\$([A-Za-z_]\w*)=[ \t]*(.*)`)
)

// definition splits $NAME=VALUE.
func definition(s string) (name, value string, ok bool) {
	if !strings.HasPrefix(s, "$") {
		return "", "", false
	}
	m := definitionLine.FindStringSubmatch(s)
	if m == nil {
		return "", "", false
	}
	return m[1], m[2], true
}

// define reports whether a line is a definition, and records it.
func (r *reader) define(line string, variants []*statement) bool {
	name, value, ok := definition(line)
	if !ok {
		return false
	}
	r.params[name] = new(parameter)
	r.defining = r.params[name]
	r.continueDefinition(value)
	r.hosts.inherit(name, variants)
	return true
}

// continueDefinition adds a line to the current definition, which ends unless the line ends with a backslash.
func (r *reader) continueDefinition(line string) {
	p := r.defining
	line, more := strings.CutSuffix(line, `\`)
	p.value += trim(line)
	if !more {
		r.defining = nil
		return
	}
	p.multiline = true
	if line != "" {
		p.value += "\n"
	}
}

// substitute replaces the first defined parameter in a line.
func (r *reader) substitute(line string, at importer.Place) (string, bool) {
	for i := range len(line) {
		if line[i] != '$' {
			continue
		}
		m := wholeReference.FindStringSubmatch(line[i:])
		if m == nil {
			continue
		}
		end := i + len(m[0])
		if m[1] != "" {
			end = i + 1 + len(m[1])
		}
		p := r.lookup(m[1]+m[2], strings.Fields(m[3]), line, at)
		if p == nil || (p.multiline && end < len(line)) {
			continue
		}
		if m[2] == "_RANDOM" && m[3] != "" && end < len(line) {
			r.note(line, at, importer.NotTranslated, "keepalived 2.2.7 garbles the text after ${_RANDOM MIN MAX}, but the import keeps it")
		}
		next := line[:i] + p.value + line[end:]
		if first, _, _ := strings.Cut(next, "\n"); len(first) > maxLine {
			r.note(line, at, importer.NotTranslated, fmt.Sprintf("keepalived substitutes nothing beyond a length of %d bytes", maxLine))
			break
		}
		return next, true
	}
	return line, false
}

// lookup returns a parameter, which may be a predefined one with arguments; nil if keepalived has none.
func (r *reader) lookup(name string, args []string, line string, at importer.Place) *parameter {
	if p := r.params[name]; p != nil && len(args) == 0 {
		return p
	}
	switch {
	case name == "_PWD" && len(args) == 0:
		return &parameter{value: r.dir}
	case name == "_RANDOM":
		lowest := append(args, "0")[0]
		if len(args) < 2 || args[1] != lowest {
			r.note(line, at, importer.Approximated, "keepalived draws a new number at each start; the import takes "+lowest)
		}
		return &parameter{value: lowest}
	case name == "_ENV" && len(args) == 1:
		r.note(line, at, importer.NotTranslated, fmt.Sprintf("keepalived has _ENV from %s, with its own environment; %s", knowsEnv,
			r.dialect))
		if r.dialect.has(knowsEnv) {
			return &parameter{value: os.Getenv(args[0])}
		}
	}
	return nil
}
