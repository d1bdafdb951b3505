package haproxy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/internal/importer/site"
	"github.com/drover-lb/drover/internal/plaintext"
)

// line is a statement.
type line struct {
	importer.Place
	words []string
	st    *site.Statement
	// limits is set if the line is a limit of its listener.
	limits bool
}

func (l *line) word(i int) string {
	if i < len(l.words) {
		return l.words[i]
	}
	return ""
}

// section is a part of the file that begins with a keyword such as frontend.
type section struct {
	*line
	kind, name string
	lines      []*line
	defaults   *section
	notes      *site.Section
	used       bool // a backend that gets requests
}

var sectionKinds = []string{"global", "defaults", "frontend", "backend", "listen", "userlist", "resolvers", "peers", "cache", "program", "mailers", "ring", "http-errors",
	"log-forward", "fcgi-app", "crt-store", "traces", "acme", "log-profile"}

// split splits a line into words like HAProxy: with backslashes, 'strong' quotes, and "weak" quotes in which environment variables are expanded.
func split(text string, env func(string) string) ([]string, error) {
	var out []string
	var b strings.Builder
	in, quote := false, byte(0)
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case quote == '\'' && c != '\'':
			b.WriteByte(c)
		case c == quote && quote != 0:
			quote = 0
		case c == '\\' && i+1 < len(text):
			i++
			in = true
			switch e := text[i]; {
			case e == 'n':
				b.WriteByte('\n')
			case e == 'r':
				b.WriteByte('\r')
			case e == 't':
				b.WriteByte('\t')
			case strings.IndexByte(` #\'"`, e) >= 0, e == '$' && quote == '"':
				b.WriteByte(e)
			case e == 'x' && i+2 < len(text) && hex(text[i+1]) >= 0 && hex(text[i+2]) >= 0:
				b.WriteByte(byte(hex(text[i+1])<<4 | hex(text[i+2])))
				i += 2
			default:
				b.WriteByte('\\')
				b.WriteByte(e)
			}
		case c == '$' && quote == '"':
			name, size := environment(text[i:])
			if size == 0 {
				b.WriteByte(c)
				break
			}
			b.WriteString(env(name))
			i += size - 1
		case quote != 0:
			b.WriteByte(c)
		case c == '\'' || c == '"':
			quote, in = c, true
		case c == '#':
			i = len(text)
		case c == ' ' || c == '\t' || c == '\r':
			if in {
				out = append(out, b.String())
				b.Reset()
			}
			in = false
		default:
			in = true
			b.WriteByte(c)
		}
	}
	if quote != 0 {
		return nil, errors.New("a quoted text has no end")
	}
	if in {
		out = append(out, b.String())
	}
	return out, nil
}

func hex(c byte) int { return strings.IndexByte("0123456789abcdef", c|0x20) }

// environment returns the name of a variable such as $HOME, ${HOME} or ${HOME-default}, and how long that is.
func environment(s string) (name string, size int) {
	if inner, ok := strings.CutPrefix(s, "${"); ok {
		if name, _, ok = strings.Cut(inner, "}"); ok {
			return name, len(name) + 3
		}
		return "", 0
	}
	n := 1
	for n < len(s) && (s[n] == '_' || hexWord(s[n])) {
		n++
	}
	return s[1:n], max(n, 1) - b2i(n == 1)
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

func hexWord(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9'
}

// load reads a file, or all files of a directory that end in .cfg.
func load(path string) ([]*line, string, error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, "", err
	}
	files, root := []string{path}, filepath.Dir(path)
	if st.IsDir() {
		root = path
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, "", err
		}
		files = nil
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), ".cfg") {
				files = append(files, filepath.Join(path, e.Name()))
			}
		}
		if files == nil {
			return nil, "", fmt.Errorf("%s has no file that ends in .cfg", path)
		}
	}
	var out []*line
	vars := map[string]string{}
	env := func(name string) string {
		name, otherwise, _ := strings.Cut(name, "-")
		if v, ok := vars[name]; ok {
			return v
		}
		if v, ok := os.LookupEnv(name); ok {
			return v
		}
		if otherwise != "" {
			return otherwise
		}
		return "$" + name
	}
	for _, f := range files {
		r, err := plaintext.Open(f)
		if err != nil {
			return nil, "", err
		}
		source, err := importer.ReadSource(r, f)
		r.Close() //nolint:errcheck // read only
		if err != nil {
			return nil, "", err
		}
		for i, text := range source.Lines {
			at := importer.Place{File: f, Line: i + 1}
			words, err := split(text, env)
			if err != nil {
				return nil, "", fmt.Errorf("%s: %w", at, err)
			}
			if len(words) == 0 {
				continue
			}
			if err := source.Check(strings.Join(words, " ")); err != nil {
				return nil, "", fmt.Errorf("%s: %w", at, err)
			}
			if len(words) == 3 && (words[0] == "setenv" || words[0] == "presetenv") {
				vars[words[1]] = words[2]
			}
			out = append(out, &line{Place: at, words: modern(words)})
		}
	}
	return out, root, nil
}

// modern returns a statement in the syntax of current versions.
func modern(words []string) []string {
	old := map[string]string{"contimeout": "connect", "clitimeout": "client", "srvtimeout": "server"}
	if name := old[words[0]]; name != "" {
		return append([]string{"timeout", name}, words[1:]...)
	}
	if (words[0] == "reqirep" || words[0] == "reqrep") && len(words) > 2 && strings.HasPrefix(strings.ToLower(words[1]), "^host:") {
		if name, value, ok := strings.Cut(words[2], ":"); ok && strings.EqualFold(name, "host") && !strings.Contains(value, `\`) {
			return append([]string{"http-request", "set-header", "Host", strings.TrimSpace(value)}, words[3:]...)
		}
	}
	return words
}

// sections groups lines. Conditional blocks (.if) are omitted, as only HAProxy can evaluate their conditions.
func sections(list []*line, s *site.Site) (out []*section) {
	var current *section
	named := map[string]*section{}
	var defaults *section
	depth := 0
	for _, l := range list {
		if !slices.Contains(sectionKinds, l.words[0]) {
			if current == nil {
				current = &section{line: l, notes: s.Section(l.Place, "lines ahead of the first section")}
			}
			l.st = current.notes.Add(l.Place, strings.Join(l.words, " "))
			switch l.words[0] {
			case ".if":
				depth++
			case ".endif":
				depth--
			case ".notice", ".warning", ".alert", ".diag":
				l.st.Done("")
				continue
			}
			if strings.HasPrefix(l.words[0], ".") || depth > 0 {
				l.st.Missing("conditional blocks are left out: remove the condition if it holds")
				continue
			}
			current.lines = append(current.lines, l)
			continue
		}
		current = &section{line: l, kind: l.words[0], name: l.word(1), notes: s.Section(l.Place, strings.Join(l.words, " "))}
		l.st = current.notes.Add(l.Place, strings.Join(l.words, " "))
		l.st.Done("")
		if i := slices.Index(l.words, "from"); i >= 1 && i+1 < len(l.words) {
			current.defaults = named[l.words[i+1]]
			if i == 1 {
				current.name = ""
			}
		} else if current.kind != "defaults" {
			current.defaults = defaults
		}
		if current.kind == "defaults" {
			defaults = current
			named[current.name] = current
		}
		out = append(out, current)
	}
	return out
}

// all returns the lines that start with these words in the section, or otherwise in its defaults.
func (s *section) all(words ...string) (out []*line) {
	for ; s != nil; s = s.defaults {
		for _, l := range s.lines {
			if len(l.words) >= len(words) && slices.Equal(l.words[:len(words)], words) {
				out = append(out, l)
			}
		}
		if out != nil {
			return out
		}
	}
	return nil
}

// last returns the last of these lines, nil for none.
func (s *section) last(words ...string) *line {
	if list := s.all(words...); list != nil {
		return list[len(list)-1]
	}
	return nil
}

// option returns the line that sets an option, nil if it is off.
func (s *section) option(name string) *line {
	for ; s != nil; s = s.defaults {
		for _, l := range slices.Backward(s.lines) {
			if l.word(0) == "option" && l.word(1) == name {
				return l
			} else if l.word(0) == "no" && l.word(1) == "option" && l.word(2) == name {
				return nil
			}
		}
	}
	return nil
}
