package proxymodel

import (
	"errors"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
)

// methods lists the methods of HTTP and WebDAV.
var methods = strings.Fields("GET HEAD POST PUT DELETE PATCH OPTIONS CONNECT TRACE PROPFIND PROPPATCH MKCOL COPY MOVE LOCK UNLOCK")

// ErrOtherMethods is the reason for a comparison of methods that also matches unusual ones.
var ErrOtherMethods = errors.New("a route has a list of methods, and the expression also matches unusual ones")

// ByMethod returns a condition that depends on the method: test returns it for each standard method, and others applies to the rest.
func ByMethod(test func(method string) Cond, others Cond) Cond {
	var always, all []Value
	out := Never
	for _, m := range methods {
		all = append(all, Value{Text: m})
		if c := test(m); c.IsAlways() {
			always = append(always, Value{Text: m})
		} else {
			out = out.Or(Test(KeyMethod, "", Value{Text: m}).And(c))
		}
	}
	return Test(KeyMethod, "", always...).Or(out).Or(Test(KeyMethod, "", all...).Not().And(others))
}

// TestMethod returns the condition that the method, in upper case, matches a value.
func TestMethod(v Value) Cond {
	if v.Match == Exact {
		if v.Text == "" || v.Text != strings.ToUpper(v.Text) {
			return Never
		}
		return Test(KeyMethod, "", v)
	}
	others := Never
	if satisfiable([]string{"^[A-Z_-]+$", v.Expression()}, []string{"^(?:" + strings.Join(methods, "|") + ")$"}) {
		others = Unknown(nil, ErrOtherMethods)
	}
	return ByMethod(func(m string) Cond { return Constant(v.Matches(m)) }, others)
}

// IsHostName reports whether a route accepts a text in host and server_name.
func IsHostName(s string) bool {
	return len(s) < 254 && !slices.ContainsFunc(strings.Split(s, "."), func(label string) bool {
		return label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != ""
	})
}

// HasServerName is the condition that a ClientHello has a server name.
var HasServerName = Test(KeySpelledName, "", Value{Match: Present})

// TestSpelledName returns the condition that a ClientHello has a server name that matches one of the values, in the same letter case.
func TestSpelledName(values ...Value) Cond {
	var names, others []Value
	for _, v := range values {
		if v.Match == Exact && IsHostName(v.Text) {
			names = append(names, v)
		} else if v != (Value{}) {
			others = append(others, v)
		}
	}
	lower := Test(KeySpelledName, "", Value{Regexp, "[A-Z]"}).Not()
	return Test(KeyServerName, "", names...).And(lower).Or(Test(KeySpelledName, "", others...))
}

// TestServerName returns the condition that a ClientHello has a server name that matches a value in any letter case.
func TestServerName(v Value) Cond {
	if v.Match == Regexp && !ValidRegexp(v.Text) {
		return Unknown(nil, ErrRegexp)
	}
	if v.Match == Exact || v.Match == Below {
		if v.Text = strings.ToLower(v.Text); !IsHostName(v.Text) {
			return TestSpelledName(v.Fold())
		}
		return Test(KeyServerName, "", v)
	}
	const hostName = `^[a-z0-9_-]+(?:\.[a-z0-9_-]+)*$`
	e := "(?i)" + v.Expression()
	var values []Value
	var covered []string
	for _, name := range suffixesOf(v.Expression()) {
		name = strings.ToLower(strings.TrimPrefix(name, "."))
		for _, c := range []Value{{Exact, name}, {Below, name}} {
			if IsHostName(name) && !satisfiable([]string{hostName, c.Expression()}, []string{e}) {
				values, covered = append(values, c), append(covered, c.Expression())
			}
		}
	}
	if v.Matches("") || satisfiable([]string{hostName, e}, covered) {
		return TestSpelledName(Value{Regexp, "(?i)" + strings.TrimPrefix(v.Expression(), "(?i)")})
	}
	return Test(KeyServerName, "", values...)
}

// suffixesOf returns the literal texts with which the matches of an expression end, or nil.
func suffixesOf(e string) (out []string) {
	re, err := parseRegexp(e)
	if err != nil {
		return nil
	}
	parts := slices.DeleteFunc(slices.Clone(sequenceOf(re)), func(p *syntax.Regexp) bool { return p.Op == syntax.OpEndText })
	for i := 0; i < len(parts) && out == nil; i++ {
		out = finiteWords(&syntax.Regexp{Op: syntax.OpConcat, Sub: parts[i:]})
	}
	return out
}

// HostWithPort is the placeholder for the Host field, which a redirect does not have.
const HostWithPort = "{header.Host}"

// RedirectOn is Redirection for a location that may contain HostWithPort. The result keeps the port if it is the listener's.
func RedirectOn(port int, a Action, groups string) Rules {
	with := func(host string) Rules {
		b := a
		b.Redirect = &Redirect{strings.ReplaceAll(a.Redirect.Location, HostWithPort, host), a.Redirect.Status}
		return Redirection(b, groups)
	}
	if port == 80 || port == 443 {
		return with("{host}")
	}
	suffix := ":" + strconv.Itoa(port)
	return If(Test(KeyHeader, "Host", Value{Ends, suffix}), with("{host}"+suffix), with("{host}"))
}

// Percent returns the condition that selects a share of the clients for a pool. It cannot be negated.
func Percent(p float64, pool string) Cond {
	e := Expr{{{Atom: Atom{Key: KeyPercent, Values: []Value{{Text: strconv.FormatFloat(p, 'g', 6, 64)}}, share: pool}}}}
	return Cond{must: e, may: e}
}

// OnServerName reports whether the rule depends on the server name of a ClientHello.
func (r Rule) OnServerName() bool {
	return slices.ContainsFunc(r.literals(), func(l Literal) bool { return l.Key == KeyServerName || l.Key == KeySpelledName })
}
