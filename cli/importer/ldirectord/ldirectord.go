// Package ldirectord reads the configuration of ldirectord as a specification.
//
// It follows the program where that differs from its manual page: quiescent is "no" unless written, and a service by firewall mark is
// checked only if it names a service.
package ldirectord

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// Read reads a configuration. Lines that have no place in a specification are in the report; an error means that the file cannot be read.
func Read(path string) (*importer.Result, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // read only
	lines, err := read(f, path)
	if err != nil {
		return nil, err
	}
	return convert(lines), nil
}

// line is "key = value" with its outcome.
type line struct {
	at         importer.Place
	key, value string
	inside     bool // indented: it belongs to the virtual service above
	importer.Outcome
	why string
}

// mark records an outcome. The most severe one stays, with all of its reasons.
func (l *line) mark(o importer.Outcome, format string, args ...any) {
	l.Outcome, l.why = importer.Heavier(l.Outcome, l.why, o, fmt.Sprintf(format, args...))
}

func (l *line) note() importer.Note {
	what := importer.HideSecrets(l.key + " = " + strings.ToValidUTF8(l.value, "?"))
	if l.key == "login" || l.key == "passwd" || l.key == "secret" {
		what = l.key
	}
	if len(what) > 60 {
		what = strings.ToValidUTF8(what[:57], "") + "..."
	}
	return importer.Note{Place: l.at, Outcome: l.Outcome, What: what, Why: l.why}
}

func read(r io.Reader, name string) ([]*line, error) {
	source, err := importer.ReadSource(r, name)
	if err != nil {
		return nil, err
	}
	var out []*line
	for i, text := range source.Lines {
		body := strings.TrimSpace(uncommented(text))
		if body == "" {
			continue
		}
		l := &line{at: importer.Place{File: name, Line: i + 1}, inside: text[0] == ' ' || text[0] == '\t'}
		key, value, ok := strings.Cut(body, "=")
		if l.key, l.value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value); !ok && l.key != "supervised" {
			l.mark(importer.NotTranslated, "not of the form KEY = VALUE, and ldirectord rejects the file")
		}
		if err := importer.RequireUTF8(body); err != nil && !slices.Contains(withAnyBytes, l.key) {
			return nil, fmt.Errorf("%s: %w", l.at, err)
		}
		out = append(out, l)
	}
	return out, nil
}

// withAnyBytes are the directives whose values need not be UTF-8, because the import can do without them.
var withAnyBytes = []string{"comment", "servicename", "login", "passwd", "secret"}

// uncommented removes a comment from a line, except in quotes.
func uncommented(s string) string {
	quoted := false
	for i, c := range s {
		switch {
		case c == '"':
			quoted = !quoted
		case c == '#' && !quoted:
			return s[:i]
		}
	}
	return s
}

// section is one virtual service, with the global settings as defaults.
type section struct {
	head        *line
	own, global []*line
}

// ofServices are settings that only a virtual service has.
var ofServices = []string{"real", "real6", "request", "receive", "checktype", "checkcommand", "checkport", "login", "passwd",
	"database", "secret", "load",
	"scheduler", "schedflags", "persistent", "netmask", "protocol", "ops", "service", "httpmethod", "virtualhost", "servicename", "comment"}

func sections(lines []*line) []*section {
	var global []*line
	var out []*section
	for _, l := range lines {
		if !l.inside && len(out) > 0 && slices.Contains(ofServices, l.key) {
			l.inside = true
			l.mark(importer.Approximated, "it belongs to the service above, though it is not indented")
		}
		switch {
		case l.key == "virtual" || l.key == "virtual6":
			out = append(out, &section{head: l})
		case l.inside && len(out) > 0:
			s := out[len(out)-1]
			s.own = append(s.own, l)
		default:
			global = append(global, l)
		}
	}
	for _, s := range out {
		s.global = global
	}
	return out
}

func convert(lines []*line) *importer.Result {
	var out importer.Result
	for _, s := range sections(lines) {
		title := s.head.key + " = " + s.head.value
		svc, err := s.service()
		if err != nil {
			s.head.mark(importer.NotTranslated, "%v", err)
			out.Omit(s.head.at, title, err.Error())
			continue
		}
		s.head.mark(importer.Translated, "")
		s.reports(svc)
		out.Services = append(out.Services, svc.Service)
	}
	for _, l := range lines {
		l.known()
		out.Report = append(out.Report, l.note())
	}
	return &out
}

// reports writes the notes of the lines to the service, or to the real server that the line is about.
func (s *section) reports(svc *service) {
	svc.Report = append(svc.Report, s.head.note())
	svc.Servers = make([]importer.Report, len(svc.RealServers))
	for _, l := range s.own {
		l.known()
		if i := slices.IndexFunc(svc.reals, func(r real) bool { return r.line == l }); i >= 0 {
			svc.Servers[i] = importer.Report{l.note()}
			continue
		}
		svc.Report = append(svc.Report, l.note())
	}
}

const mail = "to get mail, write notify: in the director's file (docs/monitoring.md#notifications)"

// unusedSettings has the outcomes of settings that do not belong to a service.
var unusedSettings = map[string]struct {
	importer.Outcome
	why string
}{
	"autoreload":       {importer.Translated, "a director reads its file when it changes"},
	"callback":         {importer.NotTranslated, "directors of a cluster replicate their specification"},
	"cleanstop":        {importer.Translated, "director: {on_stop: release}, the default, removes the services"},
	"comment":          {importer.Translated, ""},
	"emailalert":       {importer.NotTranslated, mail},
	"emailalertfrom":   {importer.NotTranslated, mail},
	"emailalertfreq":   {importer.NotTranslated, mail},
	"emailalertstatus": {importer.NotTranslated, mail},
	"smtp":             {importer.NotTranslated, mail},
	"execute":          {importer.NotTranslated, "import that configuration by itself"},
	"fallbackcommand":  {importer.NotTranslated, "notify: in the director's file runs programs for events of kind health"},
	"fork":             {importer.Translated, "checks run in parallel"},
	"load":             {importer.Translated, "ldirectord does not use it"},
	"logfile":          {importer.Translated, "directors log to the journal"},
	"maintenancedir":   {importer.NotTranslated, "drover server drain takes a server out of service"},
	"monitorfile":      {importer.NotTranslated, "drover events lists what happened"},
	"readdquiescent":   {importer.Translated, ""},
	"supervised":       {importer.Translated, "systemd supervises the director"},
}

// unused lists settings that only affect some services, or none if no service is configured.
var unused = append([]string{"checktimeout", "negotiatetimeout", "checkinterval", "checkcount", "failurecount", "fallback",
	"fallback6", "quiescent"}, ofServices...)

// known records the outcome of a line that no service has used.
func (l *line) known() {
	if l.Outcome != 0 {
		return
	}
	switch f, ok := unusedSettings[l.key]; {
	case l.key == "cleanstop" && l.value != "yes":
		l.mark(importer.NotTranslated, "to leave the services in the kernel, write director: {on_stop: keep}")
	case ok:
		l.Outcome, l.why = f.Outcome, f.why
	case slices.Contains(unused, l.key):
		l.mark(importer.Translated, "it has no effect, here and in ldirectord")
	default:
		l.mark(importer.NotTranslated, "ldirectord has no such setting, and rejects the file")
	}
}

// get returns the last line of a key. The service takes precedence over the global settings.
func (s *section) get(key string) *line {
	if l := last(s.own, key); l != nil {
		return l
	}
	return last(s.global, key)
}

func last(lines []*line, key string) *line {
	for _, l := range slices.Backward(lines) {
		if l.key == key {
			l.mark(importer.Translated, "")
			return l
		}
	}
	return nil
}

// text is the value of a key, without quotes and what follows them.
func (s *section) text(key, def string) string {
	l := s.get(key)
	if l == nil {
		return def
	}
	return l.text()
}

func (l *line) text() string {
	if from, to := strings.IndexByte(l.value, '"'), strings.LastIndexByte(l.value, '"'); from == 0 && to > 0 {
		return l.value[1:to]
	}
	return strings.Trim(l.value, `"`)
}

var digits = regexp.MustCompile(`[0-9]+`)

// number returns the first number in the value of a line, or def without a line.
func (l *line) number(lo, hi, def int64) int64 {
	if l == nil {
		return def
	}
	n, err := strconv.ParseInt(digits.FindString(l.value), 10, 64)
	if err != nil || n < lo {
		l.mark(importer.NotTranslated, "not a number of at least %d; assuming %d", lo, def)
		return def
	}
	if n > hi {
		l.mark(importer.Approximated, "%d is the most", hi)
		return hi
	}
	return n
}
