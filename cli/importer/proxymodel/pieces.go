package proxymodel

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// DependsOnQuotes reports whether the embedded value can have a wrong result for a piece with a quoted separator. A fixed text cannot
// if the piece begins with it, or may have it anywhere.
func DependsOnQuotes(v Value, p Piece) bool {
	re, err := parseRegexp(v.Expression())
	if err != nil {
		return true
	}
	parts := sequenceOf(re)
	anchored := parts[0].Op == syntax.OpBeginText
	return v.Match != Present && (!anchored && (!p.Anywhere || hasOp(re, syntax.OpEndText)) || canMatch(re, `"`+p.Excluded))
}

// canMatch reports whether a match of an expression can contain one of the characters.
func canMatch(re *syntax.Regexp, chars string) bool {
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return true
	case syntax.OpLiteral:
		return strings.ContainsAny(string(re.Rune), chars)
	case syntax.OpCharClass:
		return strings.ContainsFunc(chars, func(c rune) bool { return inRanges(re.Rune, c) })
	default:
		return slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return canMatch(sub, chars) })
	}
}

// DependsOnBlanks reports whether a match of the value can include a blank next to a piece.
func DependsOnBlanks(v Value) bool {
	if v.Match != Regexp {
		return strings.TrimSpace(v.Text) != v.Text
	}
	re, err := parseRegexp(v.Text)
	return err != nil || canMatch(re, " \t") && satisfiable([]string{"^(?:" + v.Text + ")$", `^\s|\s$`}, nil)
}

// DependsOnPadding reports whether a text can match the value only because a blank precedes it.
func DependsOnPadding(v Value) bool {
	trimmed := Piece{Start: `^[ \t]`, End: "$"}.Embed(v)
	return DependsOnBlanks(v) && satisfiable([]string{`^[ \t]\S`, v.Expression()}, []string{trimmed.Expression()})
}
