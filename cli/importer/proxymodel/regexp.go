package proxymodel

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// noMatch is an expression that matches nothing.
const noMatch = `[^\s\S]`

// parseRegexp reads an expression as a distributor does: a dot also matches newlines.
func parseRegexp(e string) (*syntax.Regexp, error) { return syntax.Parse(e, syntax.Perl|syntax.DotNL) }

// hasOp reports whether an expression contains one of the operators.
func hasOp(re *syntax.Regexp, ops ...syntax.Op) bool {
	return slices.Contains(ops, re.Op) || slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return hasOp(sub, ops...) })
}

// hasBoundary reports whether an expression has assertions other than ^ and $, which the transformations here do not support.
func hasBoundary(re *syntax.Regexp) bool {
	return hasOp(re, syntax.OpWordBoundary, syntax.OpNoWordBoundary, syntax.OpBeginLine, syntax.OpEndLine)
}

// printer writes an expression without its capture groups.
type printer struct {
	begin, end string // replace ^ and $
	excluded   string // characters that the result never matches
	// char, if set, returns the expression for one character out of the ranges.
	char func(ranges []rune) string
}

func (p printer) print(re *syntax.Regexp) string {
	if p.char != nil && len(re.Sub) == 0 {
		if text := p.chars(re); text != "" {
			return text
		}
	}
	switch re.Op {
	case syntax.OpNoMatch:
		return noMatch
	case syntax.OpEmptyMatch:
		return ""
	case syntax.OpBeginText:
		return p.begin
	case syntax.OpEndText:
		return p.end
	case syntax.OpCapture:
		return p.print(re.Sub[0])
	case syntax.OpLiteral:
		return p.literal(re)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return p.anyChar()
	case syntax.OpCharClass:
		return p.class(re.Rune)
	case syntax.OpConcat:
		if parts := p.printAll(re.Sub); !slices.Contains(parts, noMatch) {
			return strings.Join(parts, "")
		}
		return noMatch
	case syntax.OpAlternate:
		return alternatives(p.printAll(re.Sub))
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpRepeat:
		return p.repetition(re)
	default:
		return re.String()
	}
}

// chars prints the characters of a literal or a class with char. It returns "" for other expressions.
func (p printer) chars(re *syntax.Regexp) (out string) {
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return p.char([]rune{0, unicode.MaxRune})
	case syntax.OpCharClass:
		return p.char(re.Rune)
	case syntax.OpLiteral:
		for _, c := range re.Rune {
			ranges := []rune{c, c}
			if re.Flags&syntax.FoldCase != 0 && c <= unicode.MaxASCII && unicode.IsLetter(c) {
				ranges = []rune{unicode.ToUpper(c), unicode.ToUpper(c), unicode.ToLower(c), unicode.ToLower(c)}
			}
			out += p.char(ranges)
		}
	default:
	}
	return out
}

func (p printer) printAll(list []*syntax.Regexp) (out []string) {
	for _, re := range list {
		out = append(out, p.print(re))
	}
	return out
}

func (p printer) literal(re *syntax.Regexp) string {
	text := string(re.Rune)
	switch {
	case strings.ContainsAny(text, p.excluded):
		return noMatch
	case re.Flags&syntax.FoldCase != 0:
		return "(?i:" + regexp.QuoteMeta(strings.ToLower(text)) + ")"
	}
	return regexp.QuoteMeta(text)
}

func (p printer) anyChar() string {
	if p.excluded == "" {
		return "."
	}
	return "[^" + p.excluded + "]"
}

func (p printer) class(ranges []rune) string {
	for _, c := range p.excluded {
		var rest []rune
		for r := range slices.Chunk(ranges, 2) {
			if r[0] < c {
				rest = append(rest, r[0], min(r[1], c-1))
			}
			if r[1] > c {
				rest = append(rest, max(r[0], c+1), r[1])
			}
		}
		ranges = rest
	}
	if len(ranges) == 0 {
		return noMatch
	}
	if len(ranges) == 2 && ranges[0] == ranges[1] && p.excluded == "" {
		return regexp.QuoteMeta(string(ranges[0]))
	}
	if last := len(ranges) - 1; last > 1 && ranges[0] == 0 && ranges[last] == unicode.MaxRune { // String is slow for large classes
		gaps := slices.Clone(ranges[1:last])
		for i := 0; i < len(gaps); i += 2 {
			gaps[i], gaps[i+1] = gaps[i]+1, gaps[i+1]-1
		}
		return "[^" + (&syntax.Regexp{Op: syntax.OpCharClass, Rune: gaps}).String()[1:]
	}
	return (&syntax.Regexp{Op: syntax.OpCharClass, Rune: ranges}).String()
}

func (p printer) repetition(re *syntax.Regexp) string {
	text, sub := p.print(re.Sub[0]), re.Sub[0]
	if p.char != nil || sub.Op != syntax.OpAnyChar && sub.Op != syntax.OpCharClass && len(text) != 1 {
		text = "(?:" + text + ")"
	}
	switch {
	case re.Op == syntax.OpStar:
		return text + "*"
	case re.Op == syntax.OpPlus:
		return text + "+"
	case re.Op == syntax.OpQuest:
		return text + "?"
	case re.Max < 0:
		return fmt.Sprintf("%s{%d,}", text, re.Min)
	case re.Max == re.Min:
		return fmt.Sprintf("%s{%d}", text, re.Min)
	}
	return fmt.Sprintf("%s{%d,%d}", text, re.Min, re.Max)
}

// alternatives returns an expression that matches what any in the list matches. It can be concatenated with others.
func alternatives(list []string) string {
	var distinct []string
	for _, e := range list {
		if e != noMatch && !slices.Contains(distinct, e) {
			distinct = append(distinct, e)
		}
	}
	switch len(distinct) {
	case 0:
		return noMatch
	case 1:
		return distinct[0]
	}
	return "(?:" + strings.Join(distinct, "|") + ")"
}

// Piece is a part of a longer text, such as an item of a list or the path of a request target.
type Piece struct {
	Start, End string // expressions for what precedes and follows the piece
	Excluded   string // characters that it cannot contain
	Anywhere   bool   // the text has nothing but such pieces
}

// RawPath is the path in the request target.
var RawPath = Piece{Start: "^", End: `(?:\?|$)`, Excluded: "?"}

// Embed returns a value that matches a text if v matches the piece.
func (p Piece) Embed(v Value) Value {
	re, err := parseRegexp(v.Expression())
	if err != nil {
		return v // an error in Test
	}
	inner := printer{begin: noMatch, end: p.End, excluded: p.Excluded}
	floating := inner.print(re)
	inner.begin = ""
	anchored := inner.print(re)
	var list []string
	if anchored != floating && anchored != noMatch {
		list = append(list, p.Start+anchored)
	}
	switch {
	case floating == noMatch:
	case p.Anywhere:
		list = append(list, floating)
	default:
		list = append(list, p.Start+inner.anyChar()+"*"+floating)
	}
	if len(list) == 1 && list[0] == "" {
		return Value{Match: Present}
	}
	return Value{Regexp, alternatives(list)}
}

// remainder returns an expression for the rest of the strings that begin with prefix and match e. The result is anchored at the end of
// prefix: "" means any rest. ok is false if e is not supported.
func remainder(e, prefix string) (rest string, ok bool) {
	re, err := parseRegexp(e)
	if err != nil || hasBoundary(re) {
		return "", false
	}
	if prefix == "" {
		return Piece{End: "$"}.Embed(Value{Regexp, e}).Expression(), true
	}
	simple := re.Simplify()
	var running []*syntax.Regexp // matches that have begun in the prefix
	for i, c := range prefix {
		var next []*syntax.Regexp
		for _, r := range append(running, simple) {
			if nullable(r, i == 0) {
				return "", true
			}
			next = append(next, derive(r, c, i == 0)...)
		}
		if running = next; len(running) > 100 {
			return "", false
		}
	}
	if slices.ContainsFunc(running, func(r *syntax.Regexp) bool { return nullable(r, false) }) {
		return "", true
	}
	p := printer{begin: noMatch, end: "$"}
	list := p.printAll(running)
	if later := p.print(re); later != noMatch {
		list = append(list, ".*"+later)
	}
	return alternatives(list), true
}

// nullable reports whether an expression matches the empty string before the end of the text.
func nullable(re *syntax.Regexp, atStart bool) bool {
	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpStar, syntax.OpQuest:
		return true
	case syntax.OpBeginText:
		return atStart
	case syntax.OpCapture, syntax.OpPlus, syntax.OpAlternate:
		return slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return nullable(sub, atStart) })
	case syntax.OpConcat:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !nullable(sub, atStart) })
	default:
		return false
	}
}

// derive returns the partial derivatives of a simplified expression: the alternatives for what can follow c.
func derive(re *syntax.Regexp, c rune, atStart bool) (out []*syntax.Regexp) {
	followedBy := func(first *syntax.Regexp, rest ...*syntax.Regexp) {
		for _, d := range derive(first, c, atStart) {
			out = append(out, &syntax.Regexp{Op: syntax.OpConcat, Sub: append([]*syntax.Regexp{d}, rest...)})
		}
	}
	empty := &syntax.Regexp{Op: syntax.OpEmptyMatch}
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		out = append(out, empty)
	case syntax.OpCharClass:
		if (&syntax.Inst{Op: syntax.InstRune, Rune: re.Rune}).MatchRune(c) {
			out = append(out, empty)
		}
	case syntax.OpLiteral:
		if !(&syntax.Inst{Op: syntax.InstRune, Rune: re.Rune[:1], Arg: uint32(re.Flags)}).MatchRune(c) {
			return nil
		}
		if len(re.Rune) == 1 {
			return []*syntax.Regexp{empty}
		}
		out = append(out, &syntax.Regexp{Op: syntax.OpLiteral, Rune: re.Rune[1:], Flags: re.Flags})
	case syntax.OpCapture, syntax.OpQuest, syntax.OpAlternate:
		for _, sub := range re.Sub {
			followedBy(sub)
		}
	case syntax.OpStar, syntax.OpPlus:
		followedBy(re.Sub[0], &syntax.Regexp{Op: syntax.OpStar, Sub: re.Sub})
	case syntax.OpConcat:
		for i, sub := range re.Sub {
			followedBy(sub, re.Sub[i+1:]...)
			if !nullable(sub, atStart) {
				break
			}
		}
	default:
	}
	return out
}

// prefixFree reports whether no match of an expression is the beginning of another, so that a match ends at a unique position.
func prefixFree(e string) bool {
	return !satisfiable([]string{"^(?:" + e + ")$", "^(?:" + e + ").+$"}, nil)
}

// NotStartingWith returns an expression for the beginning of a text that starts with none of the words. end matches the end of the
// text, rest follows the first differing character, and the text has none of the excluded characters.
func NotStartingWith(words []string, excluded, rest, end string) string {
	tails := map[rune][]string{}
	for _, w := range words {
		if w == "" {
			return noMatch
		}
		runes := []rune(w)
		tails[runes[0]] = append(tails[runes[0]], string(runes[1:]))
	}
	var list []string
	for _, c := range slices.Sorted(maps.Keys(tails)) {
		if tail := NotStartingWith(tails[c], excluded, rest, end); tail != noMatch {
			list = append(list, regexp.QuoteMeta(string(c))+tail)
		}
	}
	for _, c := range slices.Sorted(maps.Keys(tails)) {
		excluded += strings.ReplaceAll(regexp.QuoteMeta(string(c)), "-", `\-`)
	}
	return alternatives(append([]string{end, "[^" + excluded + "]" + rest}, list...))
}
