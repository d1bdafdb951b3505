package keepalived

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/textfile"
)

// vrrpPassword matches the password of an instance. It is not imported, so it may have any bytes.
var vrrpPassword = regexp.MustCompile(`\bauth_pass\s+("[^"]*"|\S+)`)

// Limits for the size of a configuration: definitions and sequences can turn a few lines into millions.
const (
	maxStatements = 500_000
	maxDepth      = 100     // nesting of includes, definitions and blocks
	maxLine       = 1 << 20 // length of one line after substitution
)

// reader converts files to directives: it follows includes, selects the lines for this host, and substitutes parameters.
type reader struct {
	id     string            // of the host, for lines that begin with @
	params map[string]string // with their names
	out    builder
	count  int
	// unread contains includes that matched no file.
	unread []*Node
}

// Error is a syntax error in the source.
type Error struct {
	At   importer.Place
	Text string
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %s", e.At, e.Text) }

func (r *reader) file(path string, from importer.Place, depth int) error {
	open := os.Open // the file of the command line may be a pipe
	if depth > 0 {
		open = textfile.Open
	}
	f, err := open(path)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // read only
	source, err := importer.ReadSource(f, path)
	if err != nil {
		return err
	}
	if depth > maxDepth {
		return &Error{from, fmt.Sprintf("files include each other more than %d deep", maxDepth)}
	}
	lines := source.Lines
	for i := 0; i < len(lines); i++ {
		at := importer.Place{File: path, Line: i + 1}
		line, more := decomment(lines[i])
		for more && i+1 < len(lines) { // continued lines keep their line breaks, as each part is processed as a separate line later
			i++
			var next string
			next, more = decomment(lines[i])
			line += "\n" + next
		}
		if err := importer.RequireUTF8(vrrpPassword.ReplaceAllString(line, "")); err != nil {
			return &Error{at, err.Error()}
		}
		if strings.Contains(line, "{{") || strings.Contains(line, "{%") {
			return &Error{at, "{{ and {% belong to a template: import the generated file"}
		}
		if err := r.line(line, at, depth); err != nil {
			return err
		}
	}
	return nil
}

// decomment returns a line without its comment and the surrounding blanks, and whether it continues on the next line.
func decomment(line string) (string, bool) {
	var b strings.Builder
	quoted := false
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == '\\' && i+1 == len(strings.TrimRight(line, " \t\r")):
			return strings.TrimSpace(b.String()), true
		case c == '\\' && i+1 < len(line):
			i++
			if quoted || line[i] != '#' && line[i] != '!' {
				b.WriteByte(c)
			}
			b.WriteByte(line[i])
			continue
		case c == '"':
			quoted = !quoted
		case !quoted && (c == '#' || c == '!'):
			return strings.TrimSpace(b.String()), false
		}
		b.WriteByte(c)
	}
	return strings.TrimSpace(b.String()), false
}

// include returns the pattern of an include line.
func include(line string) (string, bool) {
	word, rest, _ := strings.Cut(line, " ")
	if tab := strings.IndexByte(word, '\t'); tab >= 0 {
		word, rest = line[:tab], line[tab:]
	}
	switch word {
	case "include", "includer", "includem", "includew", "includeb", "includea":
		return strings.Trim(strings.TrimSpace(rest), `"'`), true
	}
	return "", false
}

func (r *reader) include(pattern, line string, at importer.Place, depth int) error {
	node := &Node{At: at, Words: strings.Fields(line)}
	var files []string
	for _, p := range braces(pattern) {
		found, err := importer.Glob(filepath.Dir(at.File), p)
		if err != nil {
			return &Error{at, fmt.Sprintf("include %s: %v", pattern, err)}
		}
		files = append(files, found...)
	}
	if len(files) == 0 {
		node.refuse("no file matches it")
		r.unread = append(r.unread, node)
		return nil
	}
	pwd := r.params["_PWD"]
	for _, f := range files {
		dir, err := filepath.Abs(filepath.Dir(f))
		if err != nil {
			return err
		}
		r.params["_PWD"] = dir
		if err := r.file(f, at, depth+1); err != nil {
			return fmt.Errorf("%s: include %s: %w", at, pattern, err)
		}
	}
	r.params["_PWD"] = pwd
	return nil
}

// braces expands {a,b} in a pattern, as the shell does.
func braces(s string) []string {
	open := strings.IndexByte(s, '{')
	if open < 0 {
		return []string{s}
	}
	depth, from := 0, open+1
	var parts []string
	for i := open; i < len(s); i++ {
		switch s[i] {
		case '{':
			depth++
		case ',':
			if depth == 1 {
				parts, from = append(parts, s[from:i]), i+1
			}
		case '}':
			if depth--; depth > 0 {
				continue
			}
			var out []string
			for _, p := range append(parts, s[from:i]) {
				if out = append(out, braces(s[:open]+p+s[i+1:])...); len(out) > 1000 {
					return out
				}
			}
			return out
		}
	}
	return []string{s}
}

// line handles one line without its comment: conditions, definitions, sequences and parameters, in keepalived's order.
func (r *reader) line(s string, at importer.Place, depth int) error {
	if r.count++; r.count > maxStatements {
		return &Error{at, fmt.Sprintf("definitions and sequences produce more than %d lines", maxStatements)}
	}
	if depth > maxDepth {
		return &Error{at, fmt.Sprintf("definitions are nested more than %d deep", maxDepth)}
	}
	for {
		s = strings.TrimSpace(s)
		if s == "" {
			return nil
		}
		if s[0] == '@' {
			var mine bool
			if s, mine = r.condition(s); !mine {
				return nil
			}
			continue
		}
		if name, value, ok := definition(s); ok {
			r.params[name] = value
			return nil
		}
		if strings.HasPrefix(s, "~SEQ") || strings.HasPrefix(s, "~LST") {
			return r.repeat(s, at, depth)
		}
		next, changed := r.substitute(s)
		if len(next) > maxLine {
			return &Error{at, fmt.Sprintf("the line exceeds %d bytes after substitution", maxLine)}
		}
		if strings.Contains(next, "\n") {
			for part := range strings.SplitSeq(next, "\n") {
				if err := r.line(part, at, depth+1); err != nil {
					return err
				}
			}
			return nil
		}
		if !changed {
			return r.directive(unmark(s), at, depth)
		}
		if r.count++; r.count > maxStatements {
			return &Error{at, "the parameters of this line refer to each other in an endless loop"}
		}
		s = next
	}
}

// directive handles a line whose parameters have been substituted.
func (r *reader) directive(s string, at importer.Place, depth int) error {
	if pattern, ok := include(s); ok {
		return r.include(pattern, s, at, depth)
	}
	return r.out.add(s, at)
}

// condition removes @ID or @^ID from a line, and reports whether the line applies to this host.
func (r *reader) condition(s string) (string, bool) {
	end := strings.IndexAny(s, " \t\n")
	if end < 0 {
		end = len(s)
	}
	id, not := strings.CutPrefix(s[1:end], "^")
	return s[end:], (id == r.id) != not
}

// definition splits $NAME=VALUE. A value with several lines starts on the next line.
func definition(s string) (name, value string, ok bool) {
	if s[0] != '$' {
		return "", "", false
	}
	name, value, ok = strings.Cut(s[1:], "=")
	if !ok || !isName(name) {
		return "", "", false
	}
	return name, strings.TrimLeft(value, " \t\n"), true
}

func isName(s string) bool {
	for i := 0; i < len(s); i++ {
		c := s[i] | 0x20
		if !('a' <= c && c <= 'z' || s[i] == '_' || i > 0 && '0' <= s[i] && s[i] <= '9') {
			return false
		}
	}
	return s != ""
}

// unmark replaces the marks for # and ! that came from ${_HASH} and ${_BANG}. Comments are removed before, so these are literal characters.
var unmark = strings.NewReplacer("${_HASH}", "#", "${_BANG}", "!").Replace

// substitute replaces the first defined parameter in s: $NAME before a blank, or ${NAME}.
func (r *reader) substitute(s string) (string, bool) {
	for i := 0; i < len(s); i++ {
		if s[i] != '$' {
			continue
		}
		rest := s[i+1:]
		name, end := "", 0
		if strings.HasPrefix(rest, "{") {
			if end = strings.IndexByte(rest, '}'); end < 0 {
				continue
			}
			name, end = rest[1:end], end+1
		} else {
			if end = strings.IndexAny(rest, " \t\n"); end < 0 {
				end = len(rest)
			}
			name = rest[:end]
		}
		if value, ok := r.params[name]; ok {
			return s[:i] + value + rest[end:], true
		}
	}
	return s, false
}

// repeat handles ~SEQ(VAR, START, STEP, END) and ~LST(VAR, VALUE...) before the rest of a line.
func (r *reader) repeat(s string, at importer.Place, depth int) error {
	open, end := strings.IndexByte(s, '('), strings.IndexByte(s, ')')
	if open < 0 || end < open {
		return &Error{at, fmt.Sprintf("%s has no parentheses", s[:4])}
	}
	inside, err := r.resolved(s[open+1:end], at)
	if err != nil {
		return err
	}
	kind, rest := s[:open], s[end+1:]
	var names []string
	var values [][]string
	if strings.HasPrefix(kind, "~LST") {
		names, values, err = list(inside)
	} else {
		names, values, err = sequence(inside, kind == "~SEQx")
	}
	if err != nil {
		return &Error{at, fmt.Sprintf("%s: %v", s[:end+1], err)}
	}
	for _, v := range values {
		for i, name := range names {
			r.params[name] = v[i]
		}
		if err := r.line(rest, at, depth+1); err != nil {
			return err
		}
	}
	for _, name := range names {
		delete(r.params, name)
	}
	return nil
}

// resolved substitutes all parameters in s.
func (r *reader) resolved(s string, at importer.Place) (string, error) {
	for range maxDepth {
		next, changed := r.substitute(s)
		if !changed {
			return s, nil
		}
		s = next
	}
	return "", &Error{at, "the parameters of this line refer to each other in an endless loop"}
}

// sequence reads VAR, [START,] [STEP,] END.
func sequence(s string, hex bool) ([]string, [][]string, error) {
	fields := strings.Split(s, ",")
	for i := range fields {
		fields[i] = strings.TrimSpace(fields[i])
	}
	if len(fields) < 2 || len(fields) > 4 || !isName(fields[0]) {
		return nil, nil, fmt.Errorf("expected (NAME, START, STEP, END)")
	}
	n := make([]int64, 0, 3)
	for _, f := range fields[1:] {
		v, err := strconv.ParseInt(f, 0, 64)
		if err != nil {
			return nil, nil, fmt.Errorf("%q is not a number", f)
		}
		n = append(n, v)
	}
	end := n[len(n)-1]
	start := int64(1)
	if end < 0 {
		start = -1
	}
	if len(n) > 1 {
		start = n[0]
	}
	step := int64(1)
	if end < start {
		step = -1
	}
	if len(n) == 3 {
		step = n[1]
	}
	if step == 0 || (end-start)/step > maxStatements {
		return nil, nil, fmt.Errorf("it produces more than %d lines", maxStatements)
	}
	base := 10
	if hex {
		base = 16
	}
	var values [][]string
	for v := start; step > 0 && v <= end || step < 0 && v >= end; v += step {
		values = append(values, []string{strconv.FormatInt(v, base)})
	}
	return fields[:1], values, nil
}

// list reads VAR, VALUE... or {VAR, VAR}, {VALUE, VALUE}...
func list(s string) ([]string, [][]string, error) {
	var groups [][]string
	for s = strings.TrimSpace(s); s != ""; s = strings.TrimLeft(s, " \t,") {
		group, rest, _ := strings.Cut(s, ",")
		if s[0] == '{' {
			end := strings.IndexByte(s, '}')
			if end < 0 {
				return nil, nil, fmt.Errorf("a { has no }")
			}
			group, rest = s[1:end], s[end+1:]
		}
		fields := strings.Split(group, ",")
		for i := range fields {
			fields[i] = strings.TrimSpace(fields[i])
		}
		groups, s = append(groups, fields), rest
	}
	if len(groups) < 2 || slices.ContainsFunc(groups[0], func(name string) bool { return !isName(name) }) {
		return nil, nil, fmt.Errorf("expected (NAME, VALUE...)")
	}
	for _, g := range groups[1:] {
		if len(g) != len(groups[0]) {
			return nil, nil, fmt.Errorf("%d values for %d names", len(g), len(groups[0]))
		}
	}
	return groups[0], groups[1:], nil
}
