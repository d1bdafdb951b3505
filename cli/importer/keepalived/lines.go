package keepalived

import (
	"fmt"
	"io/fs"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/cli/importer"
)

// Limits for the size of a configuration: definitions and sequences can turn a few lines into millions.
const (
	maxStatements = 500_000
	maxDepth      = 100  // nesting of includes and definitions
	maxLine       = 1023 // keepalived's buffer, in bytes
)

// Error is a fault of the source that leaves nothing to import.
type Error struct {
	At   importer.Place
	Text string
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %s", e.At, e.Text) }

// statement is a directive or a brace. If it has an outcome, it is only a note of the reader, which belongs to the block around it.
type statement struct {
	Node
	// host is the condition of a line for another host, such as @lb2.
	host string
	// variants has the definitions for other hosts of the parameters in its line.
	variants []*statement
	// template is set if its line has {{ or {% outside of quotes.
	template bool

	fate fate // set by the parser
}

// reader converts files to statements: it follows includes, selects the lines for this host, and substitutes parameters.
type reader struct {
	id      string // of the host, for lines that begin with @
	dialect dialect
	out     []*statement
	// The main process skips a comment within a definition, but passes an empty line on to the others, which ends the definition. asMain
	// selects its reading, and mainDiffers is set if the other reading has met such a line.
	asMain, mainDiffers bool

	params   map[string]*parameter
	defining *parameter    // the definition that the next line continues; may be nil
	dir      string        // absolute directory of the current file
	open     []fs.FileInfo // the current file, and the files that include it
	count    int           // lines after expansion
	hosts    otherHosts
}

func newReader(id string, d dialect) *reader {
	return &reader{id: id, dialect: d, hosts: otherHosts{definitions: map[string][]*statement{}},
		params: map[string]*parameter{"_INSTANCE": {value: id}, "_HASH": {value: "#"}, "_BANG": {value: "!"}}}
}

// note adds a note on a line. It only shows the first statement, as later ones may have secrets.
func (r *reader) note(line string, at importer.Place, o importer.Outcome, why string) *statement {
	if name, _, ok := definition(line); ok {
		line = "$" + name // its value may be secret
	}
	line, _ = cutStatement(line)
	s := &statement{Node: Node{At: at, Words: strings.Fields(escapeInvalid(line)), outcome: o, why: why}}
	if len(s.Words) == 0 {
		s.Words = []string{"the line"}
	}
	r.out = append(r.out, s)
	return s
}

// text reads the content of a file. Like keepalived, it decodes nothing.
func (r *reader) text(content, path string, depth int) error {
	if why := foreignEncoding(content); why != "" {
		r.note("the file", importer.Place{File: path, Line: 1}, importer.NotTranslated, why)
	}
	if isUTF16(content) {
		return nil
	}
	at := importer.Place{File: path}
	for line := range strings.Lines(content) {
		at.Line++
		for line != "" {
			part := line[:min(len(line), maxLine)]
			line = line[len(part):]
			if decomment(strings.TrimRight(line, "\r\n")) != "" {
				r.note(decomment(part), at, importer.NotTranslated,
					fmt.Sprintf("keepalived reads what follows the first %d bytes as another line: shorten it", maxLine))
			}
			if err := r.fileLine(part, at, depth); err != nil {
				return err
			}
		}
	}
	return nil
}

func isUTF16(content string) bool {
	return strings.HasPrefix(content, "\xff\xfe") || strings.HasPrefix(content, "\xfe\xff")
}

// foreignEncoding returns why keepalived misreads a whole file; "" if it does not.
func foreignEncoding(content string) string {
	inner := strings.Trim(content, "\r\n")
	switch {
	case isUTF16(content):
		return "it has the byte-order mark of UTF-16, which keepalived cannot read: save it as UTF-8 without a mark"
	case strings.Contains(content, "\x00"):
		return "it has a zero byte, and keepalived ignores the rest of such a line: save it as UTF-8"
	case strings.Contains(inner, "\r") && !strings.Contains(inner, "\n"):
		return "the lines end with a bare CR, so keepalived reads them as one: save it with LF or CRLF"
	}
	return ""
}

// fileLine handles a line as it is in a file.
func (r *reader) fileLine(raw string, at importer.Place, depth int) error {
	raw, _, _ = strings.Cut(raw, "\x00")
	// The main process of keepalived passes the lines on without comments, and the others remove comments again.
	raw = strings.TrimRight(raw, "\r\n")
	once := decomment(raw)
	if once == "" && raw != "" && r.defining != nil {
		if r.asMain {
			return nil
		}
		r.mainDiffers = true
		r.note("", at, importer.NotTranslated, "it ends a definition, but keepalived's main process also takes the next line into "+
			"that: remove the backslash before it")
	}
	line := decomment(once)
	if line != once && isGlobal(once) {
		line = once
	}
	if line != once {
		r.note(line, at, importer.Approximated,
			"keepalived takes # and ! as the start of a comment despite the backslash: use double quotes")
	}
	return r.line(line, at, depth)
}

// isGlobal reports whether a line has a keyword of global_defs, which only the main process reads.
func isGlobal(line string) bool {
	list, _ := words(line)
	if len(list) == 0 {
		return false
	}
	_, known := globalLevel[list[0]]
	return known
}

// line handles one line without its comment: conditions, definitions, sequences and parameters, in keepalived's order.
func (r *reader) line(s string, at importer.Place, depth int) error {
	if depth > maxDepth {
		return &Error{at, fmt.Sprintf("definitions are nested more than %d deep", maxDepth)}
	}
	if r.defining != nil {
		r.continueDefinition(s)
		return nil
	}
	var variants []*statement
	for rounds := 0; s != "" && s != `\`; rounds++ {
		r.count++
		if r.count > maxStatements {
			return &Error{at, fmt.Sprintf("definitions and sequences produce more than %d lines", maxStatements)}
		}
		if rounds > maxLine {
			return &Error{at, "the parameters of this line refer to each other in an endless loop"}
		}
		if s[0] == '@' {
			s = r.condition(s, at)
			continue
		}
		variants = append(variants, r.hosts.variantsIn(s)...)
		if r.define(s, variants) {
			return nil
		}
		if isRepetition(s) {
			return r.repeat(s, at, depth)
		}
		next, changed := r.substitute(s, at)
		if !changed {
			return r.directive(s, at, depth, variants)
		}
		if strings.Contains(next, "\n") {
			return r.expansion(next, at, depth)
		}
		s = decomment(next)
	}
	return nil
}

// expansion handles the lines that a parameter has produced.
func (r *reader) expansion(lines string, at importer.Place, depth int) error {
	for line := range strings.SplitSeq(lines, "\n") {
		if err := r.line(decomment(line), at, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// directive handles a line whose parameters have been substituted.
func (r *reader) directive(line string, at importer.Place, depth int, variants []*statement) error {
	if pattern, ok := includePattern(line); ok {
		markServing(variants)
		return r.include(pattern, line, at, depth)
	}
	template := r.noteBraces(line, at)
	for line != "" {
		s := &statement{Node: Node{At: at, order: len(r.out)}, variants: variants, template: template}
		s.text, line = cutStatement(line)
		var complete bool
		s.Words, complete = words(s.text)
		if !utf8.ValidString(s.text) {
			r.escapeWords(s)
		}
		if !complete && len(quotedWords(s.text, false)) == 0 {
			r.note(s.text, at, importer.NotTranslated, "a quote is not closed, so keepalived ignores the rest of the line")
		}
		if len(s.Words) > 0 {
			r.out = append(r.out, s)
		}
		if needsExpansion(line) {
			return r.line(line, at, depth+1)
		}
	}
	return nil
}

// needsExpansion reports whether the text after a brace begins with a condition, a sequence, a definition or an include. keepalived reads
// it as a line of its own.
func needsExpansion(rest string) bool {
	_, isInclude := includePattern(rest)
	_, _, isDefinition := definition(rest)
	hasPrefix := strings.HasPrefix(rest, "@") || isRepetition(rest)
	return isInclude || isDefinition || hasPrefix
}

// noteBraces reports braces that open a block by accident, and returns whether they belong to a template.
func (r *reader) noteBraces(line string, at importer.Place) (template bool) {
	for rest := line; rest != "" && !needsExpansion(rest); {
		before := rest
		var first string
		first, rest = cutStatement(rest)
		switch {
		case strings.HasPrefix(before, "{{"), strings.HasPrefix(before, "{%"):
			r.note(line, at, importer.NotTranslated, templateText)
			return true
		case strings.HasSuffix(first, "$") && strings.HasPrefix(rest, "{"):
			r.note(line, at, importer.NotTranslated, "the parameter is not defined, so its } ends the block in keepalived")
			return false
		}
	}
	return false
}

const templateText = "{{ and {% belong to a template: import the generated file"

// escapeWords replaces the bytes of a statement that YAML cannot express.
func (r *reader) escapeWords(s *statement) {
	for i, w := range s.Words {
		s.Words[i] = escapeInvalid(w)
	}
	if len(s.Words) > 0 && !takesSecret(s.Words[0]) {
		r.note(s.text, s.At, importer.NotTranslated, "it is not UTF-8, and not only in comments: the result has %XX for each such byte")
	}
}
