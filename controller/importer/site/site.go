// Package site has the released names for building a distributor's configuration from the rules of other proxies.
//
// Deprecated: run drover import nginx or drover import haproxy instead. The importers are internal, and this package gets no new names.
package site

import (
	"strings"
	"time"

	"github.com/drover-lb/drover/controller/importer"
	"github.com/drover-lb/drover/internal/importer/site"
)

// SocketPrefix precedes the path of a Unix socket in a distributor's file.
const SocketPrefix = site.SocketPrefix

// MaxRules was the limit of routes for one condition.
const MaxRules = 2000

// Pair is a key with its value as YAML.
type Pair site.Pair

// Header is a change of header fields.
type Header site.Header

// Statement is a directive of the source with its outcome.
type Statement site.Statement

// Became records an outcome with its reason. The most severe outcome stays.
func (s *Statement) Became(o importer.Outcome, why string) { (*site.Statement)(s).Became(o, why) }

// Done records that the directive is translated.
func (s *Statement) Done(why string) { s.Became(importer.Translated, why) }

// Close records that the directive is approximated.
func (s *Statement) Close(why string) { s.Became(importer.Approximated, why) }

// Missing records that the directive is not translated.
func (s *Statement) Missing(why string) { s.Became(importer.NotTranslated, why) }

// Section is a part of the source.
type Section struct {
	importer.Place
	Title      string
	Statements []*Statement
}

// Add adds a directive.
func (s *Section) Add(at importer.Place, what string) *Statement {
	s.Statements = append(s.Statements, (*Statement)(new(site.Section).Add(at, what)))
	return s.Statements[len(s.Statements)-1]
}

// Quote returns a text as a YAML scalar.
func Quote(s string) string { return site.Quote(s) }

// List returns texts as a flow list, or a single text as a scalar.
func List(texts []string) string {
	if len(texts) == 1 {
		return Quote(texts[0])
	}
	quoted := make([]string, len(texts))
	for i, t := range texts {
		quoted[i] = Quote(t)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// Mapping returns the pairs that have a value as a flow mapping.
func Mapping(pairs ...Pair) string {
	var out []string
	for _, p := range pairs {
		if p.Value != "" {
			out = append(out, p.Key+": "+p.Value)
		}
	}
	return "{" + strings.Join(out, ", ") + "}"
}

// Milliseconds returns a timeout in the syntax of a distributor's file, or why it is not valid.
func Milliseconds(n int64) (text, why string) {
	if n < 10 {
		return "", "must be at least 10ms: unlimited times are not supported"
	}
	return site.FormatDuration(time.Duration(min(n, (24*time.Hour).Milliseconds())) * time.Millisecond), ""
}

// SlashOutside returns an equivalent expression for paths in which the first slash of a group precedes the group, or "".
func SlashOutside(e string, group int) string { return site.SlashOutside(e, group) }
