// Package site has the released names for building a distributor's configuration from the rules of other proxies.
//
// Deprecated: run drover import nginx or drover import haproxy instead.
package site

import "github.com/drover-lb/drover/internal/importer/site"

// The released constants.
const (
	MaxRules     = site.MaxRules
	SocketPrefix = site.SocketPrefix
	Exact        = site.Exact
	Segments     = site.Segments
	Begins       = site.Begins
	Ends         = site.Ends
	Contains     = site.Contains
	Below        = site.Below
	Regexp       = site.Regexp
	Present      = site.Present
	Absent       = site.Absent
)

// The released types.
type (
	Atom      = site.Atom
	Expr      = site.Expr
	Header    = site.Header
	Listener  = site.Listener
	Literal   = site.Literal
	Match     = site.Match
	Pair      = site.Pair
	Pool      = site.Pool
	Rule      = site.Rule
	Rules     = site.Rules
	Section   = site.Section
	Site      = site.Site
	Statement = site.Statement
	Value     = site.Value
)

// The constant expressions.
var True, False = site.True, site.False

func List(texts []string) string                 { return site.List(texts) }
func Mapping(pairs ...Pair) string               { return site.Mapping(pairs...) }
func Milliseconds(n int64) (text, why string)    { return site.Milliseconds(n) }
func Quote(s string) string                      { return site.Quote(s) }
func SlashOutside(e string, group int) string    { return site.SlashOutside(e, group) }
func Constant(b bool) Expr                       { return site.Constant(b) }
func If(a Atom) Expr                             { return site.If(a) }
func Merge(a, b Expr) Expr                       { return site.Merge(a, b) }
func Choose(e Expr, then, otherwise Rules) Rules { return site.Choose(e, then, otherwise) }
