package proxymodel

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
)

// Reasons for rewrites that routes cannot follow.
var (
	errRewrittenPath = errors.New("routes match the path that the client sent, and cannot derive this condition on the rewritten path from it")
	errSecondRewrite = errors.New("a route rewrites the path once, and cannot combine these rewrites")
	errLeadingSlash  = errors.New("the new path must begin with a slash")
)

// Path is the path of a request after the rewrites so far, as a function of the path that the client sent. The zero value is that path.
type Path struct {
	Regexp    string // matches the client's path, and provides the groups; "" if there are none
	To        string // with references such as ${1}
	Query     string // precedes the client's query
	DropQuery bool   // the client's query is discarded
}

// reference matches a reference to a capture group in a template.
var reference = regexp.MustCompile(`\$\{(\d)\}`)

// Group returns the reference to a capture group.
func Group(n int) string { return "${" + strconv.Itoa(n) + "}" }

// HasGroups reports whether a template refers to capture groups.
func HasGroups(template string) bool { return reference.MatchString(template) }

// Changed reports whether the path has been rewritten.
func (p Path) Changed() bool { return p.To != "" }

// QueryChanged reports whether the query differs from the client's.
func (p Path) QueryChanged() bool { return p.Query != "" || p.DropQuery }

// Test returns the condition that the current path matches one of the values.
func (p Path) Test(values ...Value) Cond {
	if !p.Changed() {
		return Test(KeyPath, "", values...)
	}
	out := Never
	for _, v := range values {
		out = out.Or(p.test(v))
	}
	return out
}

func (p Path) test(v Value) Cond {
	if !HasGroups(p.To) {
		return Constant(v.Matches(p.To))
	}
	switch image := p.image(); {
	case !satisfiable([]string{image, v.Expression()}, nil):
		return Never
	case !satisfiable([]string{image}, []string{v.Expression()}):
		return Always
	}
	old, replacement, ok := p.prefixes()
	if !ok {
		return Unknown(nil, errRewrittenPath)
	}
	if text, plain := literalOf(old); plain && (v.Match == Exact || v.Match == Begins) {
		return Test(KeyPath, "", Value{v.Match, text + strings.TrimPrefix(v.Text, replacement)})
	}
	rest, ok := remainder(v.Expression(), replacement)
	if !ok {
		return Unknown(nil, errRewrittenPath)
	}
	return Test(KeyPath, "", Value{Regexp, "^" + old + rest})
}

// image returns an expression that matches all paths that the rewrite can produce.
func (p Path) image() string {
	re, _ := parseRegexp(p.Regexp)
	out, rest := "^", p.To
	for {
		at := reference.FindStringSubmatchIndex(rest)
		if at == nil {
			return out + regexp.QuoteMeta(rest) + "$"
		}
		out += regexp.QuoteMeta(rest[:at[0]]) + groupExpression(re, int(rest[at[2]]-'0'))
		rest = rest[at[1]:]
	}
}

// groupExpression returns an expression that matches all that a group can capture.
func groupExpression(re *syntax.Regexp, n int) string {
	if re != nil && !hasBoundary(re) {
		for _, sub := range sequenceOf(re) { // groups further down may capture nothing
			if sub.Op == syntax.OpCapture && sub.Cap == n {
				return printer{}.print(sub)
			}
		}
	}
	return ".*"
}

func sequenceOf(re *syntax.Regexp) []*syntax.Regexp {
	if re.Op == syntax.OpConcat {
		return re.Sub
	}
	return []*syntax.Regexp{re}
}

// literalOf returns the only string that an expression matches.
func literalOf(e string) (text string, ok bool) {
	re, err := parseRegexp(e)
	if err != nil {
		return "", false
	}
	if words := finiteWords(re); len(words) == 1 {
		return words[0], true
	}
	return "", false
}

// prefixes reports whether the rewrite only replaces the beginning of the path. old is an expression, and replacement a literal.
func (p Path) prefixes() (old, replacement string, ok bool) {
	re, err := parseRegexp(p.Regexp)
	at := reference.FindStringSubmatchIndex(p.To)
	if err != nil || hasBoundary(re) || at == nil || at[1] != len(p.To) {
		return "", "", false
	}
	parts := sequenceOf(re)
	if len(parts) > 1 && parts[len(parts)-1].Op == syntax.OpEndText {
		parts = parts[:len(parts)-1]
	}
	last, head := parts[len(parts)-1], parts[:len(parts)-1]
	anchored := len(head) > 0 && head[0].Op == syntax.OpBeginText
	old = strings.Join(printer{end: "$"}.printAll(head), "")
	rest := printer{}.print(last)
	if last.Op != syntax.OpCapture || Group(last.Cap) != p.To[at[0]:] || rest != ".*" && rest != ".+" ||
		last.Sub[0].Flags&syntax.NonGreedy != 0 {
		return "", "", false
	}
	return old, p.To[:at[0]], (anchored || old == "" || old == "/") && prefixFree(old)
}

// Prefixes reports whether the rewrite replaces whole segments at the beginning of the path, and returns them without the final slash.
func (p Path) Prefixes() (strip, add string, ok bool) {
	old, add, ok := p.prefixes()
	strip, plain := literalOf(old)
	ok = ok && plain && !p.QueryChanged() && strings.HasSuffix(strip, "/") && strings.HasSuffix(add, "/") && plainPath(strip) && plainPath(add)
	return strings.TrimSuffix(strip, "/"), strings.TrimSuffix(add, "/"), ok
}

// Rewrite returns the result of another rewrite, whose expression matches the current path.
func (p Path) Rewrite(next Path) (Path, error) {
	next, err := next.normalize()
	if err != nil || !p.Changed() {
		return next, err
	}
	out := Path{Regexp: p.Regexp, Query: next.Query, DropQuery: p.DropQuery || next.DropQuery}
	old, replacement, replacesPrefix := next.prefixes()
	prefix, plain := literalOf(old)
	firstOld, firstReplacement, firstReplacesPrefix := p.prefixes()
	switch {
	case next.Regexp == "":
		out.To = next.To
	case !HasGroups(p.To):
		out.To, out.Query = expandGroups(next.Regexp, next.To, p.To), expandGroups(next.Regexp, next.Query, p.To)
	case !replacesPrefix || !plain || HasGroups(next.Query):
		return p, errSecondRewrite
	case strings.HasPrefix(p.To, prefix):
		out.To = replacement + p.To[len(prefix):]
	case firstReplacesPrefix && strings.HasPrefix(prefix, firstReplacement) && !HasGroups(p.Query):
		out.Regexp, out.To = "^"+firstOld+regexp.QuoteMeta(prefix[len(firstReplacement):])+"(.*)$", replacement+Group(1)
	default:
		return p, errSecondRewrite
	}
	if !next.DropQuery && p.Query != "" {
		out.Query = strings.TrimPrefix(out.Query+"&"+p.Query, "&")
	}
	return out.normalize()
}

// Rewritten returns the rules that then builds for the result of another rewrite, whose expression matches the current path. If the new
// path begins with a group such as (.*), the requests for which it does not begin with a slash are closed.
func (p Path) Rewritten(next Path, by *Statement, then func(Path) Rules) Rules {
	out, err := p.Rewrite(next)
	if err == nil {
		return then(out)
	}
	head, ok := strings.CutSuffix(strings.TrimSuffix(strings.TrimPrefix(next.Regexp, "^"), "$"), "(.*)")
	if re, invalid := parseRegexp(head); ok && errors.Is(err, errLeadingSlash) && invalid == nil && !hasAlternative(head) &&
		strings.HasPrefix(next.To, Group(re.MaxCap()+1)) && strings.Count(next.To+next.Query, next.To[:4]) == 1 && prefixFree(head) {
		next.Regexp, next.To = "^"+head+"/(.*)$", "/"+next.To
		rewrite := func() Rules { return p.Rewritten(next, by, then) }
		return Branch(p.Test(Value{Regexp, next.Regexp}).Of(by), rewrite, func() Rules { return Close(by, err) })
	}
	return Close(by, err)
}

// expandGroups fills a template with the groups of a match in a text.
func expandGroups(e, template, text string) string {
	groups := regexp.MustCompile("(?s)" + e).FindStringSubmatch(text)
	return reference.ReplaceAllStringFunc(template, func(ref string) string {
		if n := int(ref[2] - '0'); n < len(groups) {
			return groups[n]
		}
		return ""
	})
}

// normalize drops an unused expression and references without a group, and makes the new path begin with a literal slash.
func (p Path) normalize() (Path, error) {
	re, err := parseRegexp(p.Regexp)
	if !HasGroups(p.To + p.Query) {
		p.Regexp = ""
	} else if err != nil {
		return p, ErrRegexp
	} else {
		p.To, p.Query = existingGroups(p.To, re), existingGroups(p.Query, re)
	}
	if p.Regexp, p.To = leadingSlash(p.Regexp, p.To, p.Query); !strings.HasPrefix(p.To, "/") {
		return p, errLeadingSlash
	}
	return p, nil
}

func existingGroups(template string, re *syntax.Regexp) string {
	return reference.ReplaceAllStringFunc(template, func(ref string) string {
		if int(ref[2]-'0') > re.MaxCap() {
			return ""
		}
		return ref
	})
}

// leadingSlash moves the slash out of the group with which a template begins, unless the group is used again.
func leadingSlash(e, template, more string) (string, string) {
	if at := reference.FindStringIndex(template); at != nil && at[0] == 0 && strings.Count(template+more, template[:at[1]]) == 1 {
		if moved := SlashOutside(e, int(template[2]-'0')); moved != "" {
			return moved, "/" + template
		}
	}
	return e, template
}

// SlashOutside returns an equivalent expression for paths in which the first slash of a group precedes the group, or "".
func SlashOutside(e string, group int) (moved string) {
	n := 0
	scanRegexp(e, func(i, depth int) {
		if e[i] != '(' || strings.HasPrefix(e[i:], "(?") && !strings.HasPrefix(e[i:], "(?P<") && !strings.HasPrefix(e[i:], "(?<") {
			return
		}
		n++
		body, tail, _ := strings.Cut(e[i+1:], ")")
		if n != group || depth > 0 || strings.ContainsAny(body, "(|") || strings.ContainsAny((tail + " ")[:1], "?*+{") {
			return
		}
		switch first := strings.TrimPrefix(e[:i], "^") == ""; {
		case first && strings.HasPrefix(body, ".*") && !satisfiable([]string{"^/", e}, []string{"^/(" + e[i+1:]}):
			moved = "^/(" + e[i+1:]
		case first && strings.HasPrefix(body, ".+"):
			moved = "^/(.*" + e[i+3:]
		case strings.HasPrefix(body, "/") && !strings.ContainsAny((body + " ")[1:2], "?*+{"):
			moved = e[:i] + "/(" + e[i+2:]
		}
	})
	return moved
}

// Template returns the current path in the syntax of a redirect, and the expression for its groups.
func (p Path) Template() (template, groups string) {
	if !p.Changed() {
		return "{path}", ""
	}
	return p.To, p.Regexp
}

// Redirection returns the rules for a redirect whose location may refer to the groups of an expression, which matches the client's path.
func Redirection(a Action, groups string) Rules {
	to := *a.Redirect
	a.Redirect = &to
	if rest, ok := strings.CutPrefix(to.Location, "{path}"); ok && !HasGroups(rest) { // a location must begin with a literal slash
		groups, to.Location = "^/(.*)$", "/"+Group(1)+rest
	}
	if !HasGroups(to.Location) {
		return Do(a)
	}
	re, err := parseRegexp(groups)
	if err != nil || groups == "" {
		return Close(a.By, ErrRegexp)
	}
	to.Location = existingGroups(to.Location, re)
	scheme, rest, absolute := strings.Cut(to.Location, "://")
	if at := reference.FindStringIndex(rest); !absolute {
		groups, to.Location = leadingSlash(groups, to.Location, "")
	} else if at != nil && !strings.Contains(rest[:at[0]], "/") {
		e, path := leadingSlash(groups, rest[at[0]:], "")
		groups, to.Location = e, scheme+"://"+rest[:at[0]]+path
	}
	atom := Atom{Key: KeyPath, Values: []Value{{Regexp, groups}}, captures: true}
	return Rules{{When: []Atom{atom}, Action: &a}, {Action: Close(a.By, errRewrittenPath)[0].Action}}
}

// BranchOnRewrite is Branch for the condition that a rewrite of the client's path applies. If the two sides differ in nothing else, it
// needs no condition, as a route skips a rewrite that does not match.
func BranchOnRewrite(c Cond, p Path, then, otherwise func() Rules) Rules {
	if c.IsAlways() || c.IsNever() {
		return Branch(c, then, otherwise)
	}
	a, b := then(), otherwise()
	if p.Regexp != "" && slices.EqualFunc(a, b, func(x, y Rule) bool {
		plain := *x.Action
		plain.Rewrite = Path{}
		return sameConditions(x, y) && plain.Same(y.Action) && (x.Rewrite == p || x.Pool == "" && y.Causes == nil)
	}) {
		return a
	}
	return If(c, a, b)
}

// plainPath reports whether a route reads a text in path, strip_prefix or add_prefix literally.
func plainPath(s string) bool {
	return strings.HasPrefix(s, "/") && !strings.ContainsAny(s, "%?#;\\*") && !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' }) &&
		!strings.Contains(s, "//") && !strings.Contains(s+"/", "/./") && !strings.Contains(s+"/", "/../")
}

// ReplacesPrefix reports whether the rewrite replaces a fixed beginning of the path, and keeps the rest.
func (p Path) ReplacesPrefix() bool {
	old, _, ok := p.prefixes()
	text, plain := literalOf(old)
	return ok && plain && !strings.Contains(text, "?")
}
