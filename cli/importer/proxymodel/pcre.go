package proxymodel

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// ErrRegexp is the reason for an expression that has no equivalent in RE2.
var ErrRegexp = errors.New("the regular expression uses a feature that RE2 lacks, such as a lookaround or a backreference")

var errHighByte = errors.New(`a route compares characters, and cannot compare single bytes above \x7f`)

// An escape above \x7f is a byte in PCRE and a character in RE2. The range of all these bytes has an equivalent.
var (
	highByte     = regexp.MustCompile(`\\(?:x[89a-fA-F][[:xdigit:]]|x\{0*[89a-fA-F][[:xdigit:]]\}|[23][0-7][0-7])`)
	allHighBytes = regexp.MustCompile(`(?i)\\x(?:7f|80)-\\xff`)
)

// MatchPCRE returns the condition that a text matches an expression of PCRE. test returns the condition that it matches one of RE2.
// The common lookaheads are translated exactly; without the others, the expression is an upper bound.
func MatchPCRE(e string, by *Statement, test func(Value) Cond) Cond {
	if e = allHighBytes.ReplaceAllStringFunc(e, allHighCharacters); highByte.MatchString(e) {
		return Unknown(by, errHighByte)
	}
	e, ok := bytewise(e)
	if !ok {
		return Unknown(by, errHighByte)
	}
	if ValidRegexp(e) {
		return test(Value{Regexp, e})
	}
	unknown := Unknown(by, ErrRegexp)
	head, kind, body, tail := cutLookaround(e)
	if kind == "" {
		return unknown
	}
	_, headErr := parseRegexp(head) // fails if the lookaround is inside of a group
	sequence := headErr == nil && !hasAlternative(head+tail) && !strings.HasPrefix(kind, "<") && !strings.ContainsAny((tail + " ")[:1], "?*+{")
	if sequence && strings.HasPrefix(strings.TrimPrefix(head, "(?i)"), "^") && prefixFree(head) {
		ahead := MatchPCRE(head+"(?:"+body+")", by, test)
		if kind == "!" {
			ahead = ahead.Not()
		}
		return MatchPCRE(head+tail, by, test).And(ahead)
	}
	if re, err := parseRegexp(strings.TrimSuffix(body, ".*")); sequence && err == nil && kind == "!" && (tail == "" || tail == ".*") {
		if list := finiteWords(re); list != nil && (!strings.HasPrefix(head, "(?i)") || body == strings.ToLower(body)) {
			return test(Value{Regexp, head + NotStartingWith(list, "", "", "$")})
		}
	}
	return MatchPCRE(head+"(?:)"+tail, by, test).And(unknown)
}

// highText matches characters outside ASCII, with the group that bytewise may have given them, and a quantifier.
var highText = regexp.MustCompile(`(?:\(\?-i:)?[[:^ascii:]]+[?*+{]?`)

// bytewise returns an expression in which characters outside ASCII keep their case, as they are bytes to PCRE. ok is false if it has
// such characters in a class or before a quantifier, or classes that RE2 defines differently.
func bytewise(e string) (_ string, ok bool) {
	if unescaped := strings.ReplaceAll(e, `\\`, ""); strings.Contains(strings.ToLower(unescaped), `\p`) || strings.Contains(unescaped, `\v`) {
		return e, false
	}
	texts := highText.FindAllStringIndex(e, -1)
	if texts == nil {
		return e, true
	}
	outside := map[int]bool{}
	scanRegexp(e, func(i, _ int) { outside[i] = true })
	out := e
	for _, at := range slices.Backward(texts) {
		text := e[at[0]:at[1]]
		if !outside[at[0]] || strings.ContainsAny(text[len(text)-1:], "?*+{") {
			return e, false
		}
		if text[0] != '(' && strings.Contains(e, "(?i") {
			out = out[:at[0]] + "(?-i:" + text + ")" + out[at[1]:]
		}
	}
	return out, true
}

// allHighCharacters returns the items of a character class for a range that ends with \xff. They also match invalid UTF-8.
func allHighCharacters(bytes string) string {
	if bytes[2] == '7' {
		return `\x7f[:^ascii:]`
	}
	return `[:^ascii:]`
}

// scanRegexp calls visit for each character outside of escapes and character classes, with the number of open groups before it.
func scanRegexp(e string, visit func(i, depth int)) {
	depth, class := 0, -1
	for i := 0; i < len(e); i++ {
		switch c := e[i]; {
		case c == '\\':
			i++
		case class >= 0:
			if c == ']' && i > class+1 && e[class:i] != "[^" && e[i-1] != ':' {
				class = -1
			}
		case c == '[':
			class = i
		default:
			visit(i, depth)
			switch c {
			case '(':
				depth++
			case ')':
				depth--
			}
		}
	}
}

func hasAlternative(e string) (found bool) {
	scanRegexp(e, func(i, depth int) { found = found || depth == 0 && e[i] == '|' })
	return found
}

// cutLookaround splits an expression at its first lookaround. kind is "=", "!", "<=" or "<!", and "" if there is none.
func cutLookaround(e string) (head, kind, body, tail string) {
	start, end, level := -1, -1, 0
	scanRegexp(e, func(i, depth int) {
		for _, k := range []string{"=", "!", "<=", "<!"} {
			if start < 0 && strings.HasPrefix(e[i:], "(?"+k) {
				start, kind, level = i, k, depth+1
			}
		}
		if start >= 0 && end < 0 && e[i] == ')' && depth == level {
			end = i
		}
	})
	if end < 0 {
		return e, "", "", ""
	}
	return e[:start], kind, e[start+2+len(kind) : end], e[end+1:]
}

// finiteWords returns the strings of an expression that consists of literals and alternatives, or nil.
func finiteWords(re *syntax.Regexp) (out []string) {
	switch {
	case re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase == 0:
		return []string{string(re.Rune)}
	case re.Op == syntax.OpEmptyMatch || re.Op == syntax.OpConcat:
		out = []string{""}
	case re.Op != syntax.OpCapture && re.Op != syntax.OpAlternate:
		return nil
	}
	for _, sub := range re.Sub {
		words := finiteWords(sub)
		if words == nil || len(out) > 20 {
			return nil
		}
		if re.Op != syntax.OpConcat {
			out = append(out, words...)
			continue
		}
		heads := slices.Clone(out)
		out = nil
		for _, h := range heads {
			for _, w := range words {
				out = append(out, h+w)
			}
		}
	}
	return out
}
