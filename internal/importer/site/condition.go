package site

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Match is how a value is compared.
type Match uint8

// Kinds of comparison.
const (
	Exact    Match = iota
	Segments       // begins with the text, and a segment of the path ends there
	Begins
	Ends
	Contains
	Below // a host name that ends with a dot and the text
	Regexp
	Present // any value
	Absent  // no value
)

// Value is what a property of a request is compared with.
type Value struct {
	Match Match
	Text  string // a regular expression of RE2 with [Regexp]
}

// Atom is a condition on one property of a request. One of its values has to match.
type Atom struct {
	Key    string // as in a route: client, server_name, alpn, host, path, method, header, cookie or query
	Name   string // of the header field, cookie or parameter
	Values []Value
	From   *Statement // to report that the condition has no translation
}

// verdict is what two conditions are together.
type verdict uint8

const (
	both    verdict = iota // the merged condition
	never                  // nothing meets both
	unknown                // no route can express it
)

// and returns the condition that holds if a and b do, which are about the same property.
func (a Atom) and(b Atom) (Atom, verdict) {
	out := Atom{Key: a.Key, Name: a.Name, From: a.From}
	if out.From == nil {
		out.From = b.From
	}
	for _, x := range a.Values {
		for _, y := range b.Values {
			v, how := a.meet(x, y)
			if how == unknown {
				return out, unknown
			}
			if how == both && !slices.Contains(out.Values, v) {
				out.Values = append(out.Values, v)
			}
		}
	}
	if len(out.Values) == 0 {
		return out, never
	}
	return out, both
}

// meet returns the value that matches what x and y match.
func (a Atom) meet(x, y Value) (Value, verdict) {
	if x == y {
		return x, both
	}
	if a.Key == "client" {
		p, err1 := netip.ParsePrefix(x.Text)
		q, err2 := netip.ParsePrefix(y.Text)
		switch {
		case err1 != nil || err2 != nil:
			return x, unknown
		case !p.Overlaps(q):
			return x, never
		case p.Bits() > q.Bits():
			return x, both
		}
		return y, both
	}
	if y.Match == Exact {
		x, y = y, x
	}
	if x.Match == Exact {
		if y.matches(x.Text) {
			return x, both
		}
		return x, never
	}
	if y.Match == Below {
		x, y = y, x
	}
	if x.Match == Below && y.Match == Below {
		if strings.HasSuffix(x.Text, "."+y.Text) {
			return x, both
		} else if strings.HasSuffix(y.Text, "."+x.Text) {
			return y, both
		}
		return x, never
	}
	if a.Key != "path" {
		return x, unknown
	}
	if !y.prefix() || x.prefix() && len(x.Text) < len(y.Text) {
		x, y = y, x
	}
	return meetPaths(x, y)
}

func (v Value) prefix() bool { return v.Match == Segments || v.Match == Begins }

// meetPaths does it for paths, where y is a prefix if one of them is, and the shorter one.
func meetPaths(x, y Value) (Value, verdict) {
	if !y.prefix() {
		return x, unknown
	}
	p := strings.TrimSuffix(y.Text, "/")
	switch {
	case y.Text == "/" || y.Text == "":
		return x, both
	case x.prefix():
		rest, below := strings.CutPrefix(x.Text, y.Text)
		switch {
		case !below:
			return x, never
		case rest == "" && y.Match == Segments:
			return y, both
		case y.Match == Segments && rest != "" && rest[0] != '/' && !strings.HasSuffix(y.Text, "/"):
			return x, never
		}
		return x, both
	case x.Match == Ends && !strings.Contains(x.Text, "/") && !strings.Contains(y.Text, x.Text[:1]):
		between := ".*"
		if y.Match == Segments {
			between = "/.*"
		}
		return Value{Regexp, "^" + regexp.QuoteMeta(p) + between + regexp.QuoteMeta(x.Text) + "$"}, both
	case x.Match == Regexp:
		return meetExpression(x, y)
	}
	return x, unknown
}

// meetExpression does it for a regular expression and a prefix.
func meetExpression(x, y Value) (Value, verdict) {
	text, fold := strings.CutPrefix(x.Text, "(?i)")
	if rest, anchored := strings.CutPrefix(text, "^"); anchored && !strings.Contains(rest, "|") {
		begin := literal(rest)
		switch {
		case !fold && strings.HasPrefix(begin, y.Text) && (y.Match == Begins || strings.HasSuffix(y.Text, "/") || len(begin) > len(y.Text) && begin[len(y.Text)] == '/'):
			return x, both
		case !strings.HasPrefix(strings.ToLower(y.Text), strings.ToLower(begin)) && !strings.HasPrefix(strings.ToLower(begin), strings.ToLower(y.Text)):
			return x, never
		}
		return x, unknown
	}
	if strings.HasPrefix(text, `\.`) && !strings.Contains(y.Text, ".") && topLevel(text, '|') < 0 { // the dot comes after the prefix
		between := ".*"
		if y.Match == Segments && !strings.HasSuffix(y.Text, "/") {
			between = "/.*"
		}
		if fold {
			text = "(?i:" + text + ")"
		}
		return Value{Regexp, "^" + regexp.QuoteMeta(y.Text) + between + text}, both
	}
	return x, unknown
}

// topLevel returns where c is in an expression outside of parentheses and brackets, -1 if nowhere.
func topLevel(s string, c byte) int {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
			continue
		case '(', '[':
			depth++
		case ')', ']':
			depth--
		}
		if depth == 0 && s[i] == c {
			return i
		}
	}
	return -1
}

// literal returns the text with which everything begins that an expression matches.
func literal(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == '\\' && i+1 < len(s) && strings.IndexByte(`/.-_~+`, s[i+1]) >= 0 {
			i++
			c = s[i]
		} else if strings.IndexByte(`\.+*?()|[]{}^$`, c) >= 0 {
			break
		}
		if i+1 < len(s) && strings.IndexByte("*?{", s[i+1]) >= 0 { // may be missing
			break
		}
		b.WriteByte(c)
	}
	return b.String()
}

func (v Value) matches(s string) bool {
	switch v.Match {
	case Exact:
		return s == v.Text
	case Segments:
		rest, ok := strings.CutPrefix(s, strings.TrimSuffix(v.Text, "/"))
		return ok && (rest == "" || rest[0] == '/')
	case Begins:
		return strings.HasPrefix(s, v.Text)
	case Ends:
		return strings.HasSuffix(s, v.Text)
	case Contains:
		return strings.Contains(s, v.Text)
	case Below:
		return strings.HasSuffix(s, "."+v.Text)
	case Regexp:
		e, err := regexp.Compile("(?s)" + v.Text)
		return err == nil && e.MatchString(s)
	case Present:
		return true
	}
	return false
}

// Expression returns the value as a regular expression.
func (v Value) Expression() string {
	q := regexp.QuoteMeta(v.Text)
	switch v.Match {
	case Exact:
		return "^" + q + "$"
	case Segments:
		if strings.HasSuffix(v.Text, "/") {
			return "^" + q
		}
		return "^" + q + "(/|$)"
	case Begins:
		return "^" + q
	case Ends:
		return q + "$"
	case Below:
		return `\.` + q + "$"
	case Regexp:
		return v.Text
	case Present:
		return ""
	}
	return q
}

// Literal is a condition or its opposite.
type Literal struct {
	Atom
	Not bool
}

// Expr is true if all conditions of one of its lists hold: nil is false, and a list without conditions is true.
type Expr [][]Literal

// Constants.
var (
	True  = Expr{{}}
	False = Expr(nil)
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

// And combines expressions.
func (e Expr) And(other Expr) (out Expr) {
	for _, x := range e {
		for _, y := range other {
			out = append(out, slices.Concat(x, y))
		}
	}
	return out
}

// Or combines expressions.
func (e Expr) Or(other Expr) Expr { return slices.Concat(e, other) }

// Merge is Or, with a single condition for alternatives about the same property.
func Merge(a, b Expr) Expr {
	if len(a) == 1 && len(b) == 1 && len(a[0]) == 1 && len(b[0]) == 1 {
		x, y := a[0][0], b[0][0]
		if !x.Not && !y.Not && x.Key == y.Key && x.Name == y.Name && x.Values[0].Match != Absent && y.Values[0].Match != Absent {
			x.Values = slices.Concat(x.Values, y.Values)
			return Expr{{x}}
		}
	}
	return a.Or(b)
}

// Not returns the opposite.
func (e Expr) Not() Expr {
	out := True
	for _, all := range e {
		var one Expr
		for _, l := range all {
			l.Not = !l.Not
			one = append(one, []Literal{l})
		}
		out = out.And(one)
	}
	return out
}

// Overlaps reports whether a request could meet both conditions.
func (a Atom) Overlaps(b Atom) bool {
	_, how := a.and(b)
	return how != never
}
