package proxymodel

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// encoding represents some characters by several symbols. The old proxy matches the symbols, and a route the characters.
type encoding struct {
	plain []rune // ranges of the characters that represent themselves
	codes []code
}

// code is an expression for the symbols of a character.
type code struct {
	char    rune
	symbols string
}

// otherChar represents the characters outside ASCII that an expression does not mention.
const otherChar = '\ue123'

// utf8Bytes models UTF-8 with private characters for the bytes, so that they differ from the literals of an expression.
var utf8Bytes = encoding{
	plain: []rune{0, 0xdfff, 0xf900, unicode.MaxRune},
	codes: []code{{otherChar, `\x{e000}\x{e001}{1,3}`}},
}

// NeedlessEscape matches the percent-encoding of a slash, or of a character that needs none.
const NeedlessEscape = `%(?i:2[d-f]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e)`

// percentEncoding has the escapes other than [NeedlessEscape].
var percentEncoding = func() encoding {
	out := encoding{plain: []rune{'!', '$', '&', '>', '@', '~'}, codes: []code{{otherChar, `(?:%[89a-fA-F][[:xdigit:]]){2}`}}}
	for _, c := range " !\"#$%&'()*+,:;<=>?@[]^`{|}" {
		out.codes = append(out.codes, code{c, fmt.Sprintf("%%(?i:%x)", c)})
	}
	return out
}()

func inRanges(ranges []rune, c rune) bool {
	for r := range slices.Chunk(ranges, 2) {
		if r[0] <= c && c <= r[1] {
			return true
		}
	}
	return false
}

// encode returns an expression for the symbols of the characters in a class.
func (n encoding) encode(ranges []rune) string {
	var plain []rune
	for r := range slices.Chunk(ranges, 2) {
		for p := range slices.Chunk(n.plain, 2) {
			if low, high := max(r[0], p[0]), min(r[1], p[1]); low <= high {
				plain = append(plain, low, high)
			}
		}
	}
	list := []string{printer{}.class(plain)}
	for _, c := range n.codes {
		if inRanges(ranges, c.char) {
			list = append(list, c.symbols)
		}
	}
	return alternatives(list)
}

// texts returns an expression for all encoded texts, without an anchor at the end.
func (n encoding) texts() string { return "^(?:" + n.encode([]rune{0, unicode.MaxRune}) + ")*" }

// decoded returns an expression that matches an encoded text if re matches its characters.
func (n encoding) decoded(re *syntax.Regexp) string {
	return n.texts() + printer{begin: "^", end: "$", char: n.encode}.print(re)
}

// differs reports whether an expression may match the symbols of a text but not its characters, or the reverse. It only considers the
// texts that match all of within, and none of except.
func (n encoding) differs(re *syntax.Regexp, within, except []string) bool {
	symbols, characters := printer{begin: "^", end: "$"}.print(re), n.decoded(re)
	within = append(slices.Clip(within), n.texts()+"$")
	return satisfiable(append(slices.Clip(within), symbols), append(slices.Clip(except), characters)) ||
		satisfiable(append(slices.Clip(within), characters), append(slices.Clip(except), symbols))
}

var unreserved = regexp.MustCompile(`^[-./\w~]*$`)

// DependsOnEscapes reports whether a path can match the value as the client sent it but not decoded, or the reverse, although the path
// has no [NeedlessEscape].
func DependsOnEscapes(v Value) bool {
	if v.Match != Regexp {
		floats := v.Match == Ends || v.Match == Contains // it could begin inside an escape
		return !unreserved.MatchString(v.Text) || floats && strings.ContainsAny((v.Text + " ")[:1], "0123456789abcdefABCDEF")
	}
	re, err := parseRegexp(v.Text)
	if err != nil || strings.ContainsFunc(v.Text, func(c rune) bool { return c > unicode.MaxASCII }) {
		return true
	}
	return !isPlainPrefix(re) && percentEncoding.differs(re, []string{"^/"}, nil)
}

// isPlainPrefix is a shortcut for the expressions that long lists of paths produce.
func isPlainPrefix(re *syntax.Regexp) bool {
	parts := sequenceOf(re)
	return parts[0].Op == syntax.OpBeginText && !slices.ContainsFunc(parts[1:], func(p *syntax.Regexp) bool {
		return p.Op != syntax.OpEndText && (p.Op != syntax.OpLiteral || !unreserved.MatchString(string(p.Rune)))
	})
}

const nonASCII = `[[:^ascii:]]`

// miscounted returns an expression for the texts that e may match when it counts bytes but not characters, or the reverse. It returns ""
// if there are none.
func miscounted(e string) string {
	re, err := parseRegexp(e)
	if err != nil {
		return ""
	}
	if n := countedChars(re); n == 0 || n == 1 && marked(re, false) == noMatch || !utf8Bytes.differs(re, nil, nil) {
		return ""
	}
	out := marked(re, false)
	if narrow, err := parseRegexp(out); err != nil || utf8Bytes.differs(re, nil, []string{utf8Bytes.decoded(narrow)}) {
		out = marked(re, true)
	}
	if _, err := parseRegexp(out); err != nil || len(out) > maxExpression {
		return nonASCII
	}
	return out
}

// isWide reports whether an expression is one character, which can be any outside ASCII.
func isWide(re *syntax.Regexp) bool {
	return re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL || re.Op == syntax.OpCharClass && inRanges(re.Rune, otherChar)
}

// countedChars returns 0 if an expression has wide characters only below a star, 1 if it has one other, and more otherwise.
func countedChars(re *syntax.Regexp) (n int) {
	switch {
	case isWide(re):
		return 1
	case re.Op == syntax.OpStar && isWide(re.Sub[0]):
		return 0
	}
	for _, sub := range re.Sub {
		n += countedChars(sub)
	}
	if re.Op == syntax.OpRepeat {
		return 2 * n
	}
	return n
}

// loosened returns an expression in which all wide characters are optional, as one character can provide the bytes for several.
func loosened(re *syntax.Regexp) string {
	return printer{begin: "^", end: "$", char: func(ranges []rune) string {
		if inRanges(ranges, otherChar) {
			return printer{}.class(ranges) + "?"
		}
		return printer{}.class(ranges)
	}}.print(re)
}

// marked returns the loosened expression in which a counted character is outside ASCII. With plus, those below a plus are counted.
func marked(re *syntax.Regexp, plus bool) string {
	if isWide(re) {
		return nonASCII
	}
	var list []string
	for i, sub := range re.Sub {
		inner := marked(sub, plus)
		switch {
		case inner == noMatch, isWide(sub) && (re.Op == syntax.OpStar || re.Op == syntax.OpPlus && !plus):
			continue
		case re.Op == syntax.OpConcat:
			part := func(subs []*syntax.Regexp) string { return loosened(&syntax.Regexp{Op: syntax.OpConcat, Sub: subs}) }
			inner = part(re.Sub[:i]) + inner + part(re.Sub[i+1:])
		case re.Op == syntax.OpStar, re.Op == syntax.OpPlus, re.Op == syntax.OpRepeat:
			others := *re
			others.Op, others.Min, others.Max = syntax.OpRepeat, 0, -1
			if re.Op == syntax.OpRepeat && re.Max > 0 {
				others.Max = re.Max - 1
			}
			inner = loosened(&others) + inner + loosened(&others)
		}
		list = append(list, inner)
	}
	return alternatives(list)
}

// foldsBeyondASCII reports whether an expression takes ſ for s, or the Kelvin sign for k, as RE2 does if it ignores the case.
func foldsBeyondASCII(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral:
		return re.Flags&syntax.FoldCase != 0 && strings.ContainsAny(string(re.Rune), "ksKS")
	case syntax.OpCharClass:
		wide := inRanges(re.Rune, otherChar)
		return inRanges(re.Rune, '\u017f') != wide || inRanges(re.Rune, '\u212a') != wide
	default:
		return slices.ContainsFunc(re.Sub, foldsBeyondASCII)
	}
}

// LowerASCII returns a text in lower case as the old proxies do, which change no letters outside ASCII.
func LowerASCII(text string) string {
	return strings.Map(func(c rune) rune {
		if c > unicode.MaxASCII {
			return c
		}
		return unicode.ToLower(c)
	}, text)
}
