package proxymodel

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/phrase"
)

// Closure is a set of requests or connections that the result refuses, although the old proxy may have served them.
type Closure struct {
	Subject string // such as "/admin on a.example"
	Effect  string // such as "now answers 501"
	Causes  []Cause

	address *Listener // that has no listener
}

func (c Closure) String() string { return c.Subject + " " + c.Effect }

// CloseListener records that an address gets no listener. Its address may be unknown.
func (s *Site) CloseListener(l *Listener, causes ...Cause) {
	subject := l.String()
	if l.Port == 0 {
		subject = "an address of the old proxy"
	}
	s.addClosure(Closure{Subject: subject, Effect: "now has no listener", Causes: causes, address: l})
}

var errWildcard = errors.New("a listener on all addresses would receive the connections to an address that has no listener")

// closeWildcards removes the listeners on all addresses that would receive the connections to a closed address.
func (s *Site) closeWildcards() {
	for _, c := range slices.Clone(s.Closures) {
		if c.address == nil || len(c.address.Addresses) > 0 && !slices.ContainsFunc(c.address.Addresses, isSpecific) {
			continue
		}
		s.Listeners = slices.DeleteFunc(s.Listeners, func(l *Listener) bool {
			if l.Port != c.address.Port || !slices.ContainsFunc(l.Addresses, func(a string) bool { return !isSpecific(a) }) {
				return false
			}
			s.CloseListener(l, Cause{l.By, errWildcard})
			return true
		})
	}
}

func isSpecific(address string) bool { return address != "0.0.0.0" && address != "::" }

// recordClosures adds the rules with 501.
func (s *Site) recordClosures(l *Listener, rules Rules) {
	index := indexOf(rules)
	for i, r := range rules {
		if r.Causes == nil {
			continue
		}
		c := Closure{Subject: describe(l, r), Effect: "now answers 501"}
		if !l.requests() {
			c.Effect = "is now closed"
		}
		if _, ok := r.path(); !ok && slices.ContainsFunc(rules[:i].at(index.overlapping(r)), r.overlaps) {
			c.Effect += ", unless an earlier route matches"
		}
		for _, cause := range r.Causes {
			if cause.By == nil {
				cause.By = l.By
			}
			c.Causes = append(c.Causes, cause)
		}
		s.addClosure(c)
	}
}

func (s *Site) addClosure(c Closure) {
	i, ok := s.closureAt[c.String()]
	if !ok {
		if s.closureAt == nil {
			s.closureAt = map[string]int{}
		}
		s.closureAt[c.String()] = len(s.Closures)
		s.Closures = append(s.Closures, c)
		return
	}
	s.Closures[i].Causes = append(s.Closures[i].Causes, c.Causes...)
}

// describe returns the requests or connections of a rule in words. It shows no values of header fields, which may be secrets.
func describe(l *Listener, r Rule) string {
	subject, place := "every request", " on "+l.String()
	if !l.requests() {
		subject = "every connection"
	}
	var limits []string
	for _, lit := range r.literals() {
		values := lit.describeValues()
		switch {
		case !lit.Not && lit.Key == KeyPath:
			subject = values
		case !lit.Not && (lit.Key == KeyHost || lit.Key == KeyServerName):
			place = fmt.Sprintf(" on %s (%s)", values, l)
		case lit.listed() || lit.Key == KeyCertificate:
			limits = append(limits, "depending on "+strings.TrimSpace(lit.Key+" "+lit.Name))
		case lit.Not:
			limits = append(limits, "except for "+lit.Key+" "+values)
		default:
			limits = append(limits, "for "+lit.Key+" "+values)
		}
	}
	if limits == nil {
		return subject + place
	}
	return subject + place + ", " + strings.Join(slices.Compact(limits), " and ") + ","
}

func (a Atom) describeValues() string {
	texts := a.Texts()
	for i, v := range a.Values {
		if v.Match != Exact && v.Match != Begins && v.Match != Below && i < len(texts) {
			texts[i] = "~ " + v.Expression()
		}
	}
	return phrase.List(texts, 3)
}

// Report returns the outcome of each directive, in the order of the source.
func (s *Site) Report() importer.Report {
	var out importer.Report
	for _, x := range s.Sections {
		for _, st := range x.Statements {
			if st.Outcome == 0 {
				st.Omit("Drover has no such setting")
			}
			out = append(out, st.Note)
		}
	}
	return out.Compact()
}

// Notes returns the notes of the directives that cause the closure.
func (c Closure) Notes() (out importer.Report) {
	for _, cause := range c.Causes {
		if cause.By != nil {
			out = append(out, cause.By.Note)
		}
	}
	return out.Compact()
}

// NeedsWebServer reports whether the closure is due to files or FastCGI.
func (c Closure) NeedsWebServer() bool { return (&Action{Causes: c.Causes}).needsWebServer() }

// Explains reports whether a note only states the reason for the closure.
func (c Closure) Explains(n importer.Note) bool {
	return slices.ContainsFunc(c.Causes, func(cause Cause) bool {
		return cause.By != nil && cause.By.Note == n && n.Why == withoutSecrets(cause.Err.Error())
	})
}
