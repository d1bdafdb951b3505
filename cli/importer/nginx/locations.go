package nginx

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/prefixtree"
)

// location is a location block.
type location struct {
	*directive
	scope *scope
	kind  string // "=", "^~", "~", "~*", "@", or "" for a prefix
	path  string // or expression
}

// locations returns the locations directly inside a block.
func locations(parent *scope) []*location {
	if parent.inner == nil {
		for _, d := range parent.own("location") {
			l := &location{directive: d, scope: &scope{outer: parent, block: d.block, of: d}}
			l.kind, l.path = d.location()
			parent.inner = append(parent.inner, l)
		}
	}
	return parent.inner
}

// location returns the kind of a location block, and its path or expression.
func (d *directive) location() (kind, path string) {
	if len(d.args) == 2 {
		return d.args[0], d.args[1]
	}
	for _, k := range []string{"=", "^~", "~*", "~"} { // without white space, such as =/x
		if rest, ok := strings.CutPrefix(d.arg(0), k); ok {
			return k, rest
		}
	}
	if strings.HasPrefix(d.arg(0), "@") {
		return "@", d.arg(0)
	}
	return "", d.arg(0)
}

func (l *location) isPrefix() bool { return l.kind == "" || l.kind == "^~" }
func (l *location) isRegexp() bool { return l.kind == "~" || l.kind == "~*" }

func (l *location) expression() string {
	if l.kind == "~*" {
		return "(?i)" + l.path
	}
	return l.path
}

// condition returns whether a path matches the location.
func (l *location) condition(p proxymodel.Path) proxymodel.Cond {
	switch {
	case l.isRegexp():
		return proxymodel.MatchPCRE(l.expression(), l.st, func(v proxymodel.Value) proxymodel.Cond { return testPath(p, v) }).Of(l.st)
	case l.isPrefix():
		return testPath(p, proxymodel.Value{Match: proxymodel.Begins, Text: l.path}).Of(l.st)
	case l.kind == "=":
		return testPath(p, proxymodel.Value{Text: l.path}).Of(l.st)
	}
	return proxymodel.Unknown(l.st, errors.New("unknown kind of location"))
}

// choice is a location with the condition under which it is selected, unless an earlier choice is.
type choice struct {
	proxymodel.Cond
	*location
	addsSlash bool // the path lacks the final slash of the location, and is redirected
}

func restrict(list []choice, c proxymodel.Cond) (out []choice) {
	for _, x := range list {
		if x.Cond = c.And(x.Cond); !x.IsNever() {
			out = append(out, x)
		}
	}
	return out
}

// choices returns the locations inside a block in the order of nginx: first those that end the search, then the prefixes, which
// apply only if no expression of an outer block matches.
func choices(parent *scope, p proxymodel.Path) (final, tentative []choice) {
	all := locations(parent)
	final = exactChoices(all, p)
	prefixes := slices.DeleteFunc(slices.Clone(all), func(l *location) bool { return !l.isPrefix() })
	slices.SortStableFunc(prefixes, func(a, b *location) int { return len(b.path) - len(a.path) })
	triesExpressions := proxymodel.Always
	var byPath prefixtree.Tree[[]int] // the earlier prefixes that can match
	for i, l := range prefixes {
		matches := l.condition(p)
		if matches.IsNever() {
			continue
		}
		longest := matches
		var longer []int
		byPath.Related(l.path, func(positions *[]int) { longer = append(longer, *positions...) })
		slices.Sort(longer)
		*byPath.At(l.path) = append(*byPath.At(l.path), i)
		innerFinal, inner := choices(l.scope, p)
		if l.kind == "^~" || innerFinal != nil { // otherwise the order of the choices selects the longest prefix
			for _, j := range longer {
				longest = longest.And(prefixes[j].condition(p).Not())
			}
		}
		inner = append(inner, choice{Cond: proxymodel.Always, location: l})
		final = append(final, restrict(innerFinal, longest)...)
		switch {
		case l.kind == "^~" && parent.of == nil:
			final = append(final, restrict(inner, longest)...)
			continue
		case l.kind == "^~":
			triesExpressions = triesExpressions.And(longest.Not())
		}
		tentative = append(tentative, restrict(inner, matches)...)
	}
	return append(final, restrict(regexpChoices(all, p), triesExpressions)...), tentative
}

// exactChoices returns the exact locations, and the redirects to locations that end in a slash and pass requests on.
func exactChoices(all []*location, p proxymodel.Path) (out []choice) {
	first := map[[2]string]*location{} // by kind and path
	for _, l := range all {
		key := [2]string{l.kind, l.path}
		first[key] = cmp.Or(first[key], l)
		if l.kind != "@" && !l.isPrefix() && !l.isRegexp() {
			out = append(out, choice{Cond: l.condition(p), location: l})
		}
	}
	for _, l := range all {
		bare, ok := strings.CutSuffix(l.path, "/")
		bareExists := cmp.Or(first[[2]string{"", bare}], first[[2]string{"^~", bare}], first[[2]string{"=", bare}]) != nil
		passes := slices.ContainsFunc(l.block, func(d *directive) bool { return slices.Contains(passDirectives, d.name) })
		if !ok || !passes || l.isRegexp() || l.kind == "@" || bareExists {
			continue
		}
		l = cmp.Or(first[[2]string{"=", l.path}], l)
		out = append(out, choice{testPath(p, proxymodel.Value{Text: bare}).Of(l.st), l, true})
	}
	return out
}

// regexpChoices returns the locations with expressions. nginx searches only for further expressions inside them.
func regexpChoices(all []*location, p proxymodel.Path) (out []choice) {
	for _, l := range all {
		if l.isRegexp() {
			inner := append(regexpChoices(locations(l.scope), p), choice{Cond: proxymodel.Always, location: l})
			out = append(out, restrict(inner, l.condition(p))...)
		}
	}
	return out
}

// maxHops limits how often a request selects a location. nginx allows 10.
const maxHops = 5

// locate returns the rules that select the location for the current path, and continue there.
func (t *translator) locate(s state) proxymodel.Rules {
	if s.hops++; s.hops > maxHops || t.exhausted() {
		return proxymodel.Close(t.statementOf(s), errors.New("rewrites send the request through too many locations"))
	}
	s.relocate, s.scope = false, t.server.scope
	final, tentative := choices(s.scope, s.path)
	var from func(list []choice) proxymodel.Rules
	from = func(list []choice) proxymodel.Rules {
		if len(list) == 0 {
			return t.content(s)
		}
		return proxymodel.Branch(list[0].Cond, func() proxymodel.Rules { return t.enter(list[0], s) }, func() proxymodel.Rules {
			return from(list[1:])
		})
	}
	return from(append(final, tentative...))
}

// statementOf returns the current location, or the server.
func (t *translator) statementOf(s state) *proxymodel.Statement { return t.blockOf(s).st }

func (t *translator) blockOf(s state) *directive {
	if s.scope.of != nil {
		return s.scope.of
	}
	return t.server.directive
}

// find returns the location for a fixed path, or nil.
func (t *translator) find(path string) *location {
	final, tentative := choices(t.server.scope, proxymodel.Path{To: path})
	for _, c := range append(final, tentative...) {
		if c.IsAlways() && !c.addsSlash {
			t.targets[c.directive] = true
			return c.location
		} else if !c.IsNever() {
			return nil
		}
	}
	return nil
}

// enter returns the rules for the requests that have selected a location.
func (t *translator) enter(c choice, s state) proxymodel.Rules {
	c.st.Done("")
	s.scope = c.scope
	if c.isRegexp() {
		s = s.captured(c.expression(), true)
	} else if c.kind != "@" && s.hops > 1 {
		s = s.captured("", false)
	}
	if d := s.scope.last("internal"); d != nil && !s.internal {
		d.st.Done("")
		t.internal[c.location] = true
		return t.respond(s, d, proxymodel.Answer{Status: 404})
	}
	t.targets[c.directive] = true
	if c.addsSlash {
		path := strings.ReplaceAll((&url.URL{Path: c.path}).EscapedPath(), "$", "%24")
		return t.redirect(s, c.directive, 301, path+"$is_args$args")
	}
	rest := func() proxymodel.Rules {
		return t.run(c.block, s, func(s state) proxymodel.Rules {
			if s.relocate {
				return t.locate(s)
			}
			return t.content(s)
		})
	}
	d := own(c.block, "limit_except")
	if d == nil {
		return rest()
	}
	d.st.Done("")
	var methods []proxymodel.Value
	for _, m := range d.args {
		methods = append(methods, proxymodel.Value{Text: strings.ToUpper(m)})
		if strings.EqualFold(m, "GET") {
			methods = append(methods, proxymodel.Value{Text: "HEAD"})
		}
	}
	limited := s // nginx skips the rewrite directives of the location for other methods
	limited.scope = &scope{outer: s.scope, block: d.block, of: c.directive, conditional: true}
	return proxymodel.Branch(proxymodel.Test(proxymodel.KeyMethod, "", methods...).Not(),
		func() proxymodel.Rules { return t.content(limited) }, rest)
}

const noAccelRedirect = "a distributor does not follow X-Accel-Redirect, so clients get the server's own, usually empty, response"

// noteInternal reports the internal locations. One that has content, but that no directive leads to, must be for X-Accel-Redirect.
func (t *translator) noteInternal() {
	for l := range t.internal {
		s, st := l.scope, l.scope.last("internal").st
		hasContent := handler(s) != nil || s.last("root") != nil || s.own("return", "rewrite", "try_files") != nil
		forAuthRequest := l.kind == "=" && s.has("proxy_pass") // many servers include one without using it
		if s.has("alias") || len(t.site.Pools) > 0 && hasContent && !t.targets[l.directive] && !forAuthRequest {
			st.Approximate(noAccelRedirect)
		} else {
			st.Differs("servers cannot select this location with X-Accel-Redirect")
		}
	}
}
