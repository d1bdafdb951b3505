package haproxy

import (
	"errors"
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// section is a part of the file that begins with a keyword such as frontend.
type section struct {
	*line
	kind, name string
	lines      []*line
	defaults   *section
	notes      *proxymodel.Section

	byKeyword map[string][]*line // lines by their first word
	indexed   int                // number of lines in byKeyword
}

var sectionKinds = []string{
	"global", "defaults", "frontend", "backend", "listen", "userlist", "resolvers", "peers", "cache", "program", "mailers", "ring",
	"http-errors", "log-forward", "fcgi-app", "crt-store", "traces", "acme", "log-profile",
}

// inherit links a section to the defaults that it names, or to the latest ones.
func (s *section) inherit(named map[string]*section, latest *section) {
	if s.name == "from" {
		s.name = ""
	}
	if name := s.after("from"); name != "" {
		if s.defaults = named[name]; s.defaults == nil {
			s.err = errors.New("its defaults are missing")
		}
	} else if s.kind == "frontend" || s.kind == "backend" || s.kind == "listen" {
		s.defaults = latest
	}
}

// inherited returns the lines of the defaults, and then of the section, that begin with the words.
func (s *section) inherited(words ...string) (out []*line) {
	if s == nil {
		return nil
	}
	return append(s.defaults.inherited(words...), s.own(words...)...)
}

// own returns the lines of the section itself that begin with the words.
func (s *section) own(words ...string) (out []*line) {
	if len(words) == 0 {
		return slices.Clone(s.lines)
	}
	if s.byKeyword == nil {
		s.byKeyword = map[string][]*line{}
	}
	for ; s.indexed < len(s.lines); s.indexed++ {
		l := s.lines[s.indexed]
		s.byKeyword[l.word(0)] = append(s.byKeyword[l.word(0)], l)
	}
	for _, l := range s.byKeyword[words[0]] {
		if len(l.words) >= len(words) && slices.Equal(l.words[:len(words)], words) {
			out = append(out, l)
		}
	}
	return out
}

// last returns the line in force that begins with the words, or nil.
func (s *section) last(words ...string) *line {
	if list := s.inherited(words...); list != nil {
		return list[len(list)-1]
	}
	return nil
}

// option returns the line that enables an option, or nil.
func (s *section) option(name string) *line {
	if l := s.last("option", name); l == nil || s.last("no") == nil {
		return l
	}
	for _, l := range slices.Backward(s.inherited()) {
		if l.word(0) == "option" && l.word(1) == name {
			return l
		} else if l.word(0) == "no" && l.word(2) == name {
			return nil
		}
	}
	return nil
}

func (s *section) mode() string {
	if l := s.last("mode"); l != nil {
		return l.word(1)
	}
	return "tcp"
}

func (s *section) disabled() bool {
	for _, l := range slices.Backward(s.inherited()) {
		if l.word(0) == "enabled" || l.word(0) == "disabled" {
			return l.word(0) == "disabled"
		}
	}
	return false
}

// reader reads the settings of a section, and records the lines that it has translated.
type reader struct {
	*section
	used   map[*line]bool
	causes []proxymodel.Cause
}

func newReader(s *section) *reader { return &reader{section: s, used: map[*line]bool{}} }

// takeAll returns the inherited and own lines that begin with the words. The caller must translate them, or call fail.
func (r *reader) takeAll(words ...string) []*line {
	list := r.inherited(words...)
	for _, l := range list {
		r.used[l] = true
	}
	return list
}

// take is takeAll for a setting whose last line counts. It returns nil if there is none.
func (r *reader) take(words ...string) *line {
	r.takeAll(words...)
	l := r.last(words...)
	l.done()
	return l
}

// takeOption is take for an option.
func (r *reader) takeOption(name string) *line {
	r.takeAll("option", name)
	l := r.option(name)
	l.done()
	return l
}

// fail closes the section.
func (r *reader) fail(l *line, err error) {
	r.causes = append(r.causes, proxymodel.Cause{By: l.st, Err: err})
}

// done records that a line is translated, if there is one.
func (l *line) done() { l.statement().Done("") }

// statement returns nil if the line is missing.
func (l *line) statement() *proxymodel.Statement {
	if l == nil {
		return nil
	}
	return l.st
}
