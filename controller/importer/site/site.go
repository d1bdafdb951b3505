// Package site has the released names for building a distributor's configuration from the rules of other proxies.
//
// Deprecated: run drover import nginx or drover import haproxy instead. The importers are internal, and this package gets no new names.
package site

import (
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/importer/site"
)

// SocketPrefix precedes the path of a Unix socket in a distributor's file.
const SocketPrefix = site.SocketPrefix

// MaxRules was the limit of routes for one condition.
const MaxRules = 2000

// Kinds of comparison.
const (
	Exact    = site.Exact
	Segments = site.Segments
	Begins   = site.Begins
	Ends     = site.Ends
	Contains = site.Contains
	Below    = site.Below
	Regexp   = site.Regexp
	Present  = site.Present
	Absent   = site.Absent
)

type (
	// Atom is a condition on one property of a request.
	Atom = site.Atom
	// Expr is a disjunction of conjunctions.
	Expr = site.Expr
	// Header is a change of header fields.
	Header = site.Header
	// Literal is an atom or its negation.
	Literal = site.Literal
	// Match is a kind of comparison.
	Match = site.Match
	// Pair is a key with its value as YAML.
	Pair = site.Pair
	// Section is a part of the source.
	Section = site.Section
	// Statement is a directive of the source with its outcome.
	Statement = site.Statement
	// Value is a set of strings with which a property is compared.
	Value = site.Value
)

// The constant expressions.
var (
	True  = site.True
	False = site.False
)

// Constant returns True or False.
func Constant(b bool) Expr {
	if b {
		return True
	}
	return False
}

// If returns the expression of a single condition.
func If(a Atom) Expr { return Expr{{{Atom: a}}} }

// Merge returns the disjunction.
func Merge(a, b Expr) Expr { return a.Or(b) }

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
