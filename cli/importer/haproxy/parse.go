package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/textfile"
)

// line is a directive.
type line struct {
	importer.Place
	words []string
	st    *proxymodel.Statement
	// err is set if it is not known whether the line applies, or what it contains.
	err error
}

// word returns a word, or "" if it or the line is missing.
func (l *line) word(i int) string {
	if l == nil || i < 0 || i >= len(l.words) {
		return ""
	}
	return l.words[i]
}

// from returns the words from an index on.
func (l *line) from(i int) []string {
	if l == nil {
		return nil
	}
	return l.words[min(i, len(l.words)):]
}

// after returns the word that follows a keyword, or "".
func (l *line) after(keyword string) string {
	if i := slices.Index(l.from(0), keyword); i >= 0 {
		return l.word(i + 1)
	}
	return ""
}

// loader reads files.
type loader struct {
	root string            // directory of the configuration
	env  map[string]string // set by setenv and presetenv
}

// lookup returns an environment variable.
func (ld *loader) lookup(name string) (string, bool) {
	if v, ok := ld.env[name]; ok {
		return v, true
	}
	return os.LookupEnv(name)
}

func errUnset(name string) error {
	return fmt.Errorf("the environment variable %s is not set; run the import with the environment of HAProxy", name)
}

// load reads a file, or all files of a directory that end in .cfg.
func (ld *loader) load(path string) (out []*line, err error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	files := []string{path}
	ld.root, ld.env = filepath.Dir(path), map[string]string{}
	if st.IsDir() {
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}
		ld.root, files = path, nil
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), ".cfg") && isVisibleFile(e) {
				files = append(files, filepath.Join(path, e.Name()))
			}
		}
		if files == nil {
			return nil, fmt.Errorf("%s has no file that ends in .cfg", path)
		}
	}
	for _, f := range files {
		lines, err := ld.file(f)
		if err != nil {
			return nil, err
		}
		out = append(out, lines...)
	}
	return out, nil
}

// isVisibleFile reports whether HAProxy considers an entry of a directory.
func isVisibleFile(e os.DirEntry) bool { return !e.IsDir() && !strings.HasPrefix(e.Name(), ".") }

func readSource(path string) (*importer.Source, error) {
	r, err := textfile.Open(path)
	if err != nil {
		return nil, err
	}
	defer r.Close() //nolint:errcheck // read only
	return importer.ReadSource(r, path)
}

func (ld *loader) file(path string) (out []*line, err error) {
	source, err := readSource(path)
	if err != nil {
		return nil, err
	}
	for i, text := range source.Lines {
		l := &line{Place: importer.Place{File: path, Line: i + 1}}
		if err := ld.parse(l, text); err != nil {
			return nil, fmt.Errorf("%s: %w", l.Place, err)
		}
		if err := importer.RequireUTF8(l.withoutPassword()); err != nil && !utf8.ValidString(text) { // \xff may yield any byte
			return nil, fmt.Errorf("%s: %w", l.Place, err)
		}
		if len(l.words) > 0 {
			out = append(out, l)
		}
	}
	return out, nil
}

// withoutPassword returns the words of a line, except a password. That may have any bytes, because only its hash is imported.
func (l *line) withoutPassword() string {
	words := slices.Clone(l.words)
	if i := slices.Index(words, "insecure-password"); l.word(0) == "user" && i > 1 && i+1 < len(words) {
		words[i+1] = ""
	} else if l.word(0) == "stats" && l.word(1) == "auth" && len(words) > 2 {
		words[2], _, _ = strings.Cut(words[2], ":")
	}
	return strings.Join(words, " ")
}

// parse fills a line with its words.
func (ld *loader) parse(l *line, text string) (err error) {
	env := func(reference string) string {
		name, fallback, hasFallback := strings.Cut(reference, "-")
		value, ok := ld.lookup(name)
		if !ok && !hasFallback {
			l.err = errUnset(name)
			return "$" + name
		} else if !ok {
			return fallback
		}
		return value
	}
	if l.words, err = split(text, env); err != nil || len(l.words) == 0 {
		return err
	}
	if at := map[string]int{"bind": 1, "server": 2, "server-template": 3}[l.words[0]]; at > 0 && at < len(l.words) && l.err == nil {
		l.words[at] = environmentVariable.ReplaceAllStringFunc(l.words[at], func(v string) string { return env(strings.Trim(v, "${}")) })
	}
	if _, set := ld.lookup(l.word(1)); l.err == nil && (l.words[0] == "setenv" || l.words[0] == "presetenv" && !set) {
		ld.env[l.word(1)] = l.word(2)
	}
	l.words = modern(l.words)
	return nil
}

// modern returns a directive in the syntax of current versions.
func modern(words []string) []string {
	keyword, rest := words[0], words[1:]
	if name := map[string]string{"contimeout": "connect", "clitimeout": "client", "srvtimeout": "server"}[keyword]; name != "" {
		return append([]string{"timeout", name}, rest...)
	}
	if keyword == "block" {
		return append([]string{"http-request", "deny"}, rest...)
	}
	phase := map[string]string{"req": "http-request", "rsp": "http-response"}[keyword[:min(len(keyword), 3)]]
	if phase == "" || len(rest) == 0 {
		return words
	}
	name, value, isField := strings.Cut(rest[0], ":")
	switch name = strings.TrimPrefix(name, "^"); {
	case keyword[3:] == "add" && isField:
		return append([]string{phase, "add-header", name, strings.ReplaceAll(strings.TrimSpace(value), "%", "%%")}, rest[1:]...)
	case (keyword[3:] == "idel" || keyword[3:] == "del") && isField &&
		strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz-") == "":
		return append([]string{phase, "del-header", name}, rest[1:]...)
	case (keyword == "reqirep" || keyword == "reqrep") && strings.EqualFold(name, "host") && strings.Trim(value, " .*") == "" && len(rest) > 1:
		if name, value, ok := strings.Cut(rest[1], ":"); ok && strings.EqualFold(name, "host") && !strings.Contains(value, `\`) {
			return append([]string{phase, "set-header", "Host", strings.TrimSpace(value)}, rest[2:]...)
		}
	}
	return words
}

var errConditionalBlock = errors.New("only HAProxy can evaluate the condition of this block; remove .if and the lines that do not apply")

// block is an open .if. Its fields apply to the current branch.
type block struct{ skipped, uncertain, done bool }

// blocks tracks conditional blocks.
type blocks []block

// read evaluates a line that begins with a dot.
func (b *blocks) read(ld *loader, l *line) {
	if l.word(0) == ".if" {
		*b = append(*b, block{})
	}
	if len(*b) == 0 {
		return
	}
	switch top := &(*b)[len(*b)-1]; l.word(0) {
	case ".if", ".elif", ".else":
		holds, known := ld.evaluate(l)
		top.skipped, top.uncertain = top.done || known && !holds, top.uncertain || !known
		top.done = top.done || known && holds
	case ".endif":
		*b = (*b)[:len(*b)-1]
	}
}

// evaluate returns the condition of a block. A variable that is not set here may be set for HAProxy.
func (ld *loader) evaluate(l *line) (holds, known bool) {
	text, negated := strings.CutPrefix(strings.Join(l.from(1), ""), "!")
	name, argument, _ := strings.Cut(strings.TrimSuffix(text, ")"), "(")
	a, b, _ := strings.Cut(argument, ",")
	_, isSet := ld.lookup(argument)
	switch {
	case l.err != nil || strings.ContainsAny(argument, "()"):
		return false, false
	case l.word(0) == ".else", text == "1", name == "defined" && isSet:
		return !negated, true
	case text == "0":
		return negated, true
	}
	return (a == b) == (name == "streq") != negated, name == "streq" || name == "strneq"
}

// sections groups lines.
func (ld *loader) sections(list []*line, s *proxymodel.Site) (out []*section) {
	current := &section{line: &line{}, kind: "global"}
	named := map[string]*section{}
	var defaults *section
	var open blocks
	for _, l := range list {
		isSection := slices.Contains(sectionKinds, l.words[0]) && !slices.ContainsFunc(open, func(b block) bool { return b.skipped })
		if isSection {
			current = &section{line: l, kind: l.words[0], name: l.word(1), notes: s.Section(l.Place, l.summary())}
			out = append(out, current)
		} else if current.notes == nil {
			current.notes = s.Section(l.Place, "lines before the first section")
			out = append(out, current)
		}
		l.st = current.notes.Add(l.Place, l.summary())
		if slices.ContainsFunc(open, func(b block) bool { return b.uncertain }) {
			l.err = cmp.Or(l.err, errConditionalBlock)
		}
		switch {
		case strings.HasPrefix(l.words[0], "."):
			open.read(ld, l)
			l.st.Done("")
		case slices.ContainsFunc(open, func(b block) bool { return b.skipped }):
			l.st.Done("the condition of its block is false")
		case !isSection:
			current.lines = append(current.lines, l)
		default:
			l.st.Done("")
			current.inherit(named, defaults)
			if current.kind == "defaults" {
				defaults, named[current.name] = current, current
			}
		}
	}
	return out
}
