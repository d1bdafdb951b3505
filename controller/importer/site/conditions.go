package site

import "github.com/drover-lb/drover/internal/importer/site"

// Match is a kind of comparison.
type Match uint8

// Kinds of comparison.
const (
	Exact    = Match(site.Exact)
	Segments = Match(site.Segments)
	Begins   = Match(site.Begins)
	Ends     = Match(site.Ends)
	Contains = Match(site.Contains)
	Below    = Match(site.Below)
	Regexp   = Match(site.Regexp)
	Present  = Match(site.Present)
	Absent   = Match(site.Absent)
)

// Value is a set of strings with which a property is compared.
type Value struct {
	Match Match
	Text  string
}

func (v Value) typed() site.Value { return site.Value{Match: site.Match(v.Match), Text: v.Text} }

// Expression returns the value as a regular expression.
func (v Value) Expression() string { return v.typed().Expression() }

// Atom is a condition on one property of a request.
type Atom struct {
	Key    string
	Name   string
	Values []Value
	From   *Statement

	origin site.Atom // keeps its unexported fields
}

func releasedAtom(a site.Atom) Atom {
	return Atom{a.Key, a.Name, each(a.Values, func(v site.Value) Value { return Value{Match(v.Match), v.Text} }), (*Statement)(a.From), a}
}

func (a Atom) typed() site.Atom {
	out := a.origin
	out.Key, out.Name, out.Values, out.From = a.Key, a.Name, each(a.Values, Value.typed), (*site.Statement)(a.From)
	return out
}

// Overlaps reports whether a request could match both atoms.
func (a Atom) Overlaps(b Atom) bool { return a.typed().Overlaps(b.typed()) }

// Literal is an atom or its negation.
type Literal struct {
	Atom
	Not bool
}

// Expr is a disjunction of conjunctions.
type Expr [][]Literal

// The constant expressions.
var (
	True  = Expr{{}}
	False = Expr(nil)
)

func releasedExpr(e site.Expr) Expr {
	return each(e, func(term []site.Literal) []Literal {
		return each(term, func(l site.Literal) Literal { return Literal{releasedAtom(l.Atom), l.Not} })
	})
}

func (e Expr) typed() site.Expr {
	return each(e, func(term []Literal) []site.Literal {
		return each(term, func(l Literal) site.Literal { return site.Literal{Atom: l.typed(), Not: l.Not} })
	})
}

// And returns the conjunction.
func (e Expr) And(other Expr) Expr { return releasedExpr(e.typed().And(other.typed())) }

// Or returns the disjunction.
func (e Expr) Or(other Expr) Expr { return releasedExpr(e.typed().Or(other.typed())) }

// Not returns the negation.
func (e Expr) Not() Expr { return releasedExpr(e.typed().Not()) }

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
