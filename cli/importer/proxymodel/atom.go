package proxymodel

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Match is a kind of comparison.
type Match uint8

// Kinds of comparison.
const (
	Exact    Match = iota
	Segments       // begins with the text, and a path segment ends there
	Begins
	Ends
	Contains
	Below // a host name that ends with a dot and the text
	Regexp
	Present // any value
	Absent  // no value
)

// Value is a set of strings with which a property of a request is compared.
type Value struct {
	Match Match
	Text  string // with [Regexp], an expression of RE2
}

// Expression returns the value as a regular expression.
func (v Value) Expression() string {
	q := regexp.QuoteMeta(v.Text)
	switch v.Match {
	case Exact:
		return "^" + q + "$"
	case Segments:
		return "^" + strings.TrimSuffix(q, "/") + "(?:/|$)"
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
	default:
		return q
	}
}

// Matches reports whether s is in the set.
func (v Value) Matches(s string) bool {
	switch v.Match {
	case Exact:
		return s == v.Text
	case Begins:
		return strings.HasPrefix(s, v.Text)
	case Below:
		return strings.HasSuffix(s, "."+v.Text)
	default:
		return matchRegexp(v.Expression(), s)
	}
}

// MatchesAll reports whether every string is known to be in the set.
func (v Value) MatchesAll() bool {
	return v.Expression() == "" || (v.Match == Regexp || v.Text == "") && !satisfiable(nil, []string{v.Expression()})
}

// ValidRegexp reports whether RE2 accepts an expression of PCRE, and reads its escapes in the same way.
func ValidRegexp(e string) bool {
	_, err := parseRegexp(e)
	rewritten, ok := bytewise(e)
	return err == nil && ok && rewritten == e && !highByte.MatchString(e)
}

func matchRegexp(e, s string) bool {
	re, err := regexp.Compile("(?s)" + e)
	return err == nil && re.MatchString(s)
}

// Fold returns the value for a comparison that ignores case.
func (v Value) Fold() Value {
	if v.Match != Regexp && strings.ToLower(v.Text) == strings.ToUpper(v.Text) {
		return v
	}
	e, _ := bytewise("(?i)" + v.Expression()) // MatchPCRE reports the expressions that have no equivalent
	return Value{Regexp, e}
}

// After returns the value for the rest of the strings that begin with prefix. ok is false if the expression is not supported.
func (v Value) After(prefix string) (_ Value, ok bool) {
	rest, ok := remainder(v.Expression(), prefix)
	return Value{Regexp, "^" + rest}, ok
}

// Keys of atoms, as in a route.
const (
	KeyClient      = "client"
	KeyServerName  = "server_name"
	KeySpelledName = "server_name_regexp" // the server name as the client has sent it; never matches without one
	KeyHost        = "host"
	KeyPath        = "path"
	KeyMethod      = "method"
	KeyHeader      = "header"
	KeyCookie      = "cookie"
	KeyPercent     = "percent"
	KeyCertificate = "client_certificate" // with the value Present: the client has a verified certificate
)

// Target is the name of the header condition that compares the request target as it was received.
const Target = ":path"

// Atom is a condition on one property of a request. One of its values must match.
type Atom struct {
	Key    string
	Name   string // of a header field, cookie or query parameter
	Values []Value
	From   *Statement

	share    string // identifies a percentage, as equal percentages select different clients for different pools
	captures bool   // a redirect refers to the groups of the expression, so it must reach the route unchanged
}

func (a Atom) sameProperty(b Atom) bool { return a.Key == b.Key && a.Name == b.Name }

// listed reports whether a route can have several conditions with the atom's key.
func (a Atom) listed() bool { return a.Name != "" }

// singleValued reports whether a request has at most one value of the property.
func (a Atom) singleValued() bool {
	return a.Key != KeyPercent && a.Key != "alpn" && (!a.listed() || a.Key == KeyHeader && (a.Name == Target || a.Name == "Host"))
}

// flags matches a change of flags, such as (?i).
var flags = regexp.MustCompile(`\(\?[-a-zA-Z]+\)`)

// expression returns a regular expression for all values.
func (a Atom) expression() string {
	if len(a.Values) == 1 {
		return a.Values[0].Expression()
	}
	var list []string
	for _, v := range a.Values {
		e := v.Expression()
		if v.Match == Regexp && flags.MatchString(e) {
			e = "(?:" + e + ")" // limits its flags
		}
		list = append(list, e)
	}
	return strings.Join(list, "|")
}

// domain returns expressions that all values of the property match, followed by more.
func (a Atom) domain(more ...string) []string {
	if a.Key == KeyPath || a.Name == Target {
		return append([]string{"^/"}, more...)
	}
	return more
}

// subset reports whether y is known to match all that x matches.
func (a Atom) subset(x, y Value) bool {
	switch {
	case x == y || y.Match == Present:
		return true
	case a.Key == KeyClient:
		p, q := network(x.Text), network(y.Text)
		return q.Bits() <= p.Bits() && q.Contains(p.Addr())
	case x.Match == Exact:
		return y.Matches(x.Text)
	case y.Match == Exact && x.Match != Regexp:
		return false
	case x.Match == y.Match && (x.Match == Begins || x.Match == Below):
		return y.Matches(x.Text)
	}
	return !satisfiable(a.domain(x.Expression()), []string{y.Expression()})
}

// disjoint reports whether it is known that no string matches both x and y.
func (a Atom) disjoint(x, y Value) bool {
	switch {
	case a.Key == KeyClient, x.Match == y.Match && (x.Match == Begins || x.Match == Below):
		return !a.subset(x, y) && !a.subset(y, x)
	case x.Match == Exact:
		return !y.Matches(x.Text)
	case y.Match == Exact:
		return !x.Matches(y.Text)
	}
	return !satisfiable(a.domain(x.Expression(), y.Expression()), nil)
}

// implies reports whether b is known to hold whenever a does.
func (a Atom) implies(b Atom) bool {
	if !a.sameProperty(b) {
		return false
	}
	if a.Key == KeyPercent {
		return a.share != "" && a.share == b.share && slices.Equal(a.Values, b.Values)
	}
	return slices.Equal(a.Values, b.Values) || !slices.ContainsFunc(a.Values, func(x Value) bool {
		return !slices.ContainsFunc(b.Values, func(y Value) bool { return a.subset(x, y) })
	})
}

// Overlaps reports whether a request could meet both conditions.
func (a Atom) Overlaps(b Atom) bool {
	return !a.sameProperty(b) || !a.singleValued() || slices.ContainsFunc(a.Values, func(x Value) bool {
		return slices.ContainsFunc(b.Values, func(y Value) bool { return !a.disjoint(x, y) })
	})
}

// intersect returns one condition that holds if a and b do. Both are on the same single-valued property.
func (a Atom) intersect(b Atom) (_ Atom, ok bool) {
	switch {
	case !b.captures && a.implies(b):
		return a, true
	case !a.captures && b.implies(a):
		return b, true
	case a.captures || b.captures || !a.singleValued():
		return a, false
	}
	out := Atom{Key: a.Key, Name: a.Name}
	for _, x := range a.Values {
		for _, y := range b.Values {
			if a.disjoint(x, y) {
				continue
			}
			v, ok := a.intersectValues(x, y)
			if !ok {
				return a, false
			}
			if !slices.Contains(out.Values, v) {
				out.Values = append(out.Values, v)
			}
		}
	}
	return out, true
}

func (a Atom) intersectValues(x, y Value) (_ Value, ok bool) {
	switch {
	case a.subset(x, y):
		return x, true
	case a.subset(y, x):
		return y, true
	case y.Match == Begins:
		x, y = y, x
	case x.Match != Begins:
		return x, false
	}
	rest, ok := remainder(y.Expression(), x.Text)
	return Value{Regexp, x.Expression() + rest}, ok && len(rest) < maxExpression
}

// network returns the value of a client condition.
func network(text string) netip.Prefix {
	p, _ := ParseNetwork(text)
	return p
}

// ParseNetwork reads an address, or a network whose host bits may be set.
func ParseNetwork(s string) (netip.Prefix, error) {
	if !strings.Contains(s, "/") {
		a, err := netip.ParseAddr(s)
		return netip.PrefixFrom(a, a.BitLen()), err
	}
	p, err := netip.ParsePrefix(s)
	return p.Masked(), err
}

// Network returns the value of a client condition for a network.
func Network(p netip.Prefix) Value {
	if p.IsSingleIP() {
		return Value{Text: p.Addr().String()}
	}
	return Value{Text: p.String()}
}
