package nginx

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// location is a location block.
type location struct {
	*directive
	scope *scope
	kind  string // "=", "^~", "~", "~*", "@" or "" for a prefix
	path  string // or expression
}

// maxCombinations limits the rules that conditions and tables of one server lead to.
const maxCombinations = 2000

// server returns the rules for requests to a server.
func (t *translator) server(s *server) site.Rules {
	t.budget = maxCombinations
	t.serverName = ""
	for _, n := range s.names {
		if v := hostValues(n); len(v) == 1 && v[0].Match == site.Exact {
			t.serverName = v[0].Text
			break
		}
	}
	list := locations(s.block, s.scope)
	t.errorPages(state{scope: s.scope}) // so that it is known which locations are for them
	return t.run(s.block, state{scope: s.scope}, list, func(st state) site.Rules { return t.locate(list, st, s) })
}

// locations returns the location blocks, also of those that are inside of others.
func locations(block []*directive, outer *scope) (out []*location) {
	for _, d := range block {
		if d.name != "location" || !d.braces {
			continue
		}
		l := &location{directive: d, scope: &scope{outer: outer, block: d.block}}
		l.kind, l.path = d.location()
		d.st.Done("")
		inner := locations(d.block, l.scope)
		for _, i := range inner {
			if (l.kind == "~" || l.kind == "~*") && i.kind != "@" {
				i.st.Missing("a location in one with an expression has no route of its own")
				continue
			}
			if i.kind == "~" || i.kind == "~*" {
				i.st.Missing("an expression in another location has no route of its own: move it out of that location")
				continue
			}
			out = append(out, i)
		}
		out = append(out, l)
	}
	return out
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

// path returns the path of a location block, "" for other directives.
func (d *directive) path() string {
	if d.name != "location" {
		return ""
	}
	_, path := d.location()
	return path
}

// locate returns the rules that choose a location as nginx does: an exact path; the longest prefix, if it has "^~"; the first expression; the
// longest prefix.
func (t *translator) locate(list []*location, s state, server *server) site.Rules {
	var exact, prefixes, expressions []*location
	for _, l := range list {
		switch l.kind {
		case "=":
			exact = append(exact, l)
		case "~", "~*":
			expressions = append(expressions, l)
		case "", "^~":
			prefixes = append(prefixes, l)
		}
	}
	slices.SortStableFunc(prefixes, func(a, b *location) int { return len(a.path) - len(b.path) })
	memo := map[*location]site.Rules{}
	rules := func(l *location) site.Rules {
		if r, ok := memo[l]; ok {
			return slices.Clone(r)
		}
		r := t.location(l, s, list)
		memo[l] = r
		return r
	}
	beginning := func(l *location) site.Expr { return t.prefix(l, list) }
	withExpressions := func(otherwise site.Rules) site.Rules {
		for _, l := range slices.Backward(expressions) {
			e, why := translateExpression(l.path, l.kind == "~*")
			if why != "" {
				l.st.Missing(why)
				continue
			}
			otherwise = site.Choose(site.If(site.Atom{Key: "path", Values: []site.Value{{Match: site.Regexp, Text: e}}, From: l.st}), rules(l), otherwise)
		}
		return otherwise
	}
	var out site.Rules
	if i := slices.IndexFunc(prefixes, func(l *location) bool { return l.path == "/" }); i < 0 {
		out = t.content(s, server.directive)
	}
	for _, l := range prefixes {
		if l.kind == "" {
			out = site.Choose(beginning(l), rules(l), out)
		}
	}
	out = withExpressions(out)
	for _, l := range prefixes {
		if l.kind != "^~" {
			continue
		}
		inner := rules(l)
		for _, longer := range prefixes { // for which expressions are tried
			if longer.kind == "" && longer != l && strings.HasPrefix(longer.path, l.path) {
				inner = site.Choose(beginning(longer), withExpressions(rules(longer)), inner)
			}
		}
		out = site.Choose(beginning(l), inner, out)
	}
	for _, l := range exact {
		out = site.Choose(site.If(site.Atom{Key: "path", Values: []site.Value{{Text: l.path}}, From: l.st}), rules(l), out)
	}
	for _, l := range prefixes {
		if to := strings.TrimSuffix(l.path, "/"); to != "" && to != l.path && t.proxied(l) && !taken(list, to) {
			inner := state{scope: l.scope, vars: s.vars}
			redirect := t.bind(headerTexts(inner), inner, func(s state) site.Rules {
				return site.Rules{{Redirect: l.path + "{query}", Status: 301, Response: t.responseHeaders(s, false), From: []*site.Section{t.sections[l.directive]}}}
			})
			out = site.Choose(site.If(site.Atom{Key: "path", Values: []site.Value{{Text: to}}}), redirect, out)
		}
	}
	return out
}

// taken reports whether a location is for that path itself.
func taken(list []*location, path string) bool {
	return slices.ContainsFunc(list, func(l *location) bool { return l.path == path && (l.kind == "" || l.kind == "^~" || l.kind == "=") })
}

// proxied reports whether nginx redirects a path without its final slash to the location.
func (t *translator) proxied(l *location) bool {
	return slices.ContainsFunc(l.block, func(d *directive) bool { return strings.HasSuffix(d.name, "_pass") })
}

// prefix returns the condition of a location for a beginning of paths.
func (t *translator) prefix(l *location, list []*location) site.Expr {
	if l.path == "/" || l.path == "" {
		return site.True
	}
	v := site.Value{Match: site.Begins, Text: l.path}
	if without := strings.TrimSuffix(l.path, "/"); without != l.path && (t.proxied(l) && !taken(list, without) || slices.ContainsFunc(list, func(o *location) bool { return o.path == without && o.kind == "=" })) {
		v.Match = site.Segments // the path without the slash is redirected, or has a location of its own
	}
	return site.If(site.Atom{Key: "path", Values: []site.Value{v}, From: l.st})
}

// location returns the rules for requests that a location is for.
func (t *translator) location(l *location, s state, list []*location) site.Rules {
	s.scope = l.scope
	if d := own(l.block, "internal"); d != nil {
		d.st.Done("")
		return t.response(404, s, l.directive)
	}
	return t.run(l.block, s, list, func(s state) site.Rules { return t.content(s, l.directive) })
}

// run evaluates the directives of the rewrite module in order, and then continues with the request.
func (t *translator) run(block []*directive, s state, list []*location, then func(state) site.Rules) site.Rules {
	for i, d := range block {
		rest := func(s state) site.Rules { return t.run(block[i+1:], s, list, then) }
		switch d.name {
		case "set":
			s = s.with(strings.TrimPrefix(d.arg(0), "$"), t.expand(d.arg(1), s))
			d.st.Done("")
		case "break":
			d.st.Done("")
			return then(s)
		case "return":
			return t.bind(strings.Join(d.args, " ")+" "+headerTexts(s), s, func(s state) site.Rules { return t.answer(d, s) })
		case "if":
			cond, why := t.condition(d, s)
			if t.budget--; t.budget < 0 && why == "" {
				why = "there are too many combinations for routes"
			}
			if why != "" {
				d.st.Missing(why)
				missing(d.block, why)
				continue
			}
			d.st.Done("")
			inner := s
			if slices.ContainsFunc(d.block, func(x *directive) bool { return !rewriteModule[x.name] }) {
				inner.scope = &scope{outer: s.scope, block: d.block, inner: true}
			}
			return site.Choose(cond, t.run(d.block, inner, list, rest), rest(s))
		case "rewrite":
			if simpleRewrites(block[i:]) { // a route tries several expressions
				if next, ok := t.addRewrite(d, s); ok {
					s = next
					continue
				}
			}
			return t.rewrite(d, s, list, rest, then)
		}
	}
	return then(s)
}

var rewriteModule = map[string]bool{"set": true, "break": true, "return": true, "if": true, "rewrite": true, "rewrite_log": true}

func missing(block []*directive, why string) {
	for _, d := range block {
		d.st.Missing("its condition is not translated: " + why)
		missing(d.block, why)
	}
}

// condition reads the condition of an if.
func (t *translator) condition(d *directive, s state) (site.Expr, string) {
	text := strings.TrimSpace(strings.Join(d.args, "\x00"))
	text = strings.TrimSuffix(strings.TrimPrefix(text, "("), ")")
	args := slices.DeleteFunc(strings.Split(text, "\x00"), func(s string) bool { return s == "" })
	if len(args) == 2 && (args[1] == "=" || args[1] == "!=") {
		args = append(args, "")
	}
	switch {
	case len(args) == 1:
		e, why := t.equals(args[0], "", s)
		if why != "" {
			return nil, why
		}
		zero, why := t.equals(args[0], "0", s)
		if constant := len(e) == 0 || len(e[0]) == 0; constant {
			return e.Or(zero).Not(), why
		}
		return e.Not(), why
	case len(args) == 2 && strings.HasPrefix(strings.TrimPrefix(args[0], "!"), "-"): // whether there is a file
		d.st.Close("no file is looked for: the servers get requests for files, too")
		return site.Constant(strings.HasPrefix(args[0], "!")), ""
	case len(args) == 2:
		return nil, "is not a condition"
	case len(args) < 3:
		return nil, "is not a condition"
	}
	op, pattern := args[1], strings.Join(args[2:], " ")
	not := strings.HasPrefix(op, "!")
	switch strings.TrimPrefix(op, "!") {
	case "=":
		if strings.HasPrefix(pattern, "~") {
			return nil, "a text that begins with ~"
		}
		pattern = t.expand(pattern, s)
	case "~":
		pattern = "~" + pattern
	case "~*":
		pattern = "~*" + pattern
	default:
		return nil, "is not a condition"
	}
	if t := variable.FindString(args[0]); t == "" {
		return nil, "is not a condition"
	}
	e, why := t.equals(args[0], pattern, s)
	if not {
		e = e.Not()
	}
	return e, why
}

// equals returns the condition that a variable matches a pattern.
func (t *translator) equals(name, pattern string, s state) (site.Expr, string) {
	if _, set := s.vars[strings.Trim(name, "${}")]; !set && t.tables[strings.Trim(name, "${}")] != nil {
		return t.tableCondition(name, pattern, s)
	}
	return t.compare(name, pattern, false, s)
}

// tableCondition returns the condition that the value of a map matches a pattern.
func (t *translator) tableCondition(name, pattern string, s state) (site.Expr, string) {
	table := t.tables[strings.Trim(name, "${}")]
	if table.split {
		return nil, "the value of split_clients can only select a server"
	}
	if t.budget--; t.budget < 0 {
		return nil, "there are too many combinations for routes"
	}
	table.from.st.Done("")
	out, why := t.compare(table.fallback, pattern, false, s)
	for _, e := range slices.Backward(table.entries) {
		cond, w := t.compare(table.source, e.pattern, table.client, s)
		value, w2 := t.compare(e.value, pattern, false, s)
		if w+w2+why != "" {
			return nil, w + w2 + why
		}
		out = cond.And(value).Or(cond.Not().And(out))
	}
	return out, why
}

// answer translates return.
func (t *translator) answer(d *directive, s state) site.Rules {
	r := site.Rule{By: d.st, From: []*site.Section{t.sections[d]}, Response: t.responseHeaders(s, false), Keys: t.errorPages(s)}
	code, text := d.arg(0), d.arg(1)
	status, err := strconv.Atoi(code)
	if err != nil { // return URL;
		status, text = 302, code
	}
	d.st.Done("")
	switch {
	case status == 444:
		d.st.Close("the client gets 403: a distributor does not close connections without a response")
		r.Answer = 403
	case slices.Contains([]int{301, 302, 303, 307, 308}, status) && text != "":
		to, why := t.placeholders(text, s)
		if to = normalRedirect(t.redirectHost(to)); why != "" {
			d.st.Missing(why)
			r.Answer = 501
			break
		}
		r.Redirect, r.Status = to, status
	case status < 200 || status > 599:
		d.st.Missing("is not a status of a response")
		r.Answer = 501
	default:
		r.Answer = status
		if text != "" {
			text = t.expand(text, s)
			if variable.MatchString(text) {
				d.st.Missing("the body cannot have variables")
				text = ""
			}
			r.Body = text
			r.ContentType = "text/plain"
			if x := s.scope.last("default_type"); x != nil {
				r.ContentType = x.arg(0)
			}
			r.Response = slices.DeleteFunc(r.Response, func(h site.Header) bool {
				if strings.EqualFold(h.Name, "Content-Type") {
					r.ContentType = h.Value
					return true
				}
				return false
			})
		}
	}
	return site.Rules{r}
}

// redirectHost replaces the Host field in a location: it has the port of the listener, unless that is the default.
func (t *translator) redirectHost(to string) string {
	host := "{host}"
	if p := t.listener.port; p != 80 && p != 443 {
		host += ":" + strconv.Itoa(p)
	}
	return strings.ReplaceAll(to, "{header.Host}", host)
}

// normalRedirect gives a location without a path one, as browsers do.
func normalRedirect(to string) string {
	if rest, ok := strings.CutPrefix(to, "https://"); ok && !strings.ContainsAny(strings.ReplaceAll(rest, "{path}", "/"), "/?") {
		return to + "/"
	}
	return to
}

var group = regexp.MustCompile(`\$(\d)`)

// rewrite translates a change of the path.
func (t *translator) rewrite(d *directive, s state, list []*location, rest, then func(state) site.Rules) site.Rules {
	expression, why := translateExpression(d.arg(0), false)
	to, flag := d.arg(1), d.arg(2)
	if !strings.Contains(to, "://") && flag != "redirect" && flag != "permanent" {
		expression, to = leadingSlash(expression, to)
	}
	if why != "" {
		d.st.Missing(why)
		return rest(s)
	}
	if s.rewritten {
		d.st.Missing("a route rewrites the path once")
		return rest(s)
	}
	matches := site.If(site.Atom{Key: "path", Values: []site.Value{{Match: site.Regexp, Text: expression}}, From: d.st})
	all := wholePath[expression]
	if before, after, ok := strings.Cut(to, all); ok && all != "" && (flag == "redirect" || flag == "permanent" || strings.Contains(to, "://")) && !strings.Contains(after, "$1") {
		to = before + "${request_path}" + after // so that no expression is needed
		matches = site.True
	} else if expression == "^" || expression == ".*" || expression == "^.*$" || expression == "^.*" {
		matches = site.True
	}
	to = group.ReplaceAllString(to, "\x00$1")
	to = t.expand(to, s)
	d.st.Done("")
	if flag == "redirect" || flag == "permanent" || strings.HasPrefix(to, "http://") || strings.HasPrefix(to, "https://") {
		r := site.Rule{By: d.st, From: []*site.Section{t.sections[d]}, Status: 302, Response: t.responseHeaders(s, false)}
		if flag == "permanent" {
			r.Status = 301
		}
		target, keep := strings.CutSuffix(to, "?")
		if !keep && !strings.Contains(target, "${request_uri}") && !strings.Contains(target, "${args}") {
			if strings.Contains(target, "?") {
				d.st.Close("the query of the request is dropped, as the location has one")
			} else {
				target += "{query}"
			}
		}
		target, why = t.placeholders(target, s)
		target = t.redirectHost(target)
		if why != "" {
			d.st.Missing(why)
			r.Answer, r.Status = 501, 0
		} else {
			r.Redirect = normalRedirect(strings.ReplaceAll(target, "\x00", "$"))
		}
		if len(matches[0]) == 0 {
			return site.Rules{r}
		}
		return site.Choose(matches, site.Rules{r}, rest(s))
	}
	if variable.MatchString(to) {
		d.st.Missing("the new path cannot have variables")
		return rest(s)
	}
	changed := s
	changed.rewritten = true
	changed.rewrites = []string{rewriting(expression, strings.ReplaceAll(to, "\x00", "$"))}
	switch flag {
	case "break":
		return site.Choose(matches, then(changed), rest(s))
	case "", "last":
		next := rest
		if flag == "last" || s.scope.outer == t.http { // the location is chosen by the new path
			target := t.target(list, to)
			if target == nil {
				d.st.Missing("the location of the new path depends on the request")
				return rest(s)
			}
			next = func(s state) site.Rules { return t.location(target, s, list) }
		}
		return site.Choose(matches, next(changed), rest(s))
	}
	d.st.Missing("unknown option " + flag)
	return rest(s)
}

// wholePath contains expressions that match each path, with the text that represents the complete path.
var wholePath = map[string]string{"^/(.*)$": "/$1", "^/(.*)": "/$1", "/(.*)": "/$1", "^(.*)$": "$1", "^(.*)": "$1", "(.*)": "$1", "^(/.*)$": "$1"}

// leadingSlash gives a new path that begins with a group a slash of its own.
func leadingSlash(expression, to string) (string, string) {
	if m := group.FindStringSubmatchIndex(to); m != nil && m[0] == 0 {
		n, _ := strconv.Atoi(to[m[2]:m[3]])
		if e := site.SlashOutside(expression, n); e != "" {
			return e, "/" + to
		}
	}
	return expression, to
}

// rewriting returns a change of the path as a route has it.
func rewriting(expression, to string) string {
	return site.Mapping(site.Pair{Key: "regexp", Value: site.Quote(expression)}, site.Pair{Key: "to", Value: site.Quote(to)})
}

// simpleRewrites reports whether no directive of the rewrite module in a block does anything but change the path and stop.
func simpleRewrites(block []*directive) bool {
	for _, d := range block {
		if d.name == "rewrite" && (d.arg(2) != "break" || strings.Contains(d.arg(1), "://")) || rewriteModule[d.name] && d.name != "rewrite" && d.name != "break" && d.name != "set" {
			return false
		}
	}
	return true
}

// addRewrite adds an alternative path change to a route.
func (t *translator) addRewrite(d *directive, s state) (state, bool) {
	expression, why := translateExpression(d.arg(0), false)
	expression, target := leadingSlash(expression, d.arg(1))
	to := t.expand(group.ReplaceAllString(target, "\x00$1"), s)
	if why != "" || variable.MatchString(to) || s.rewritten || !strings.HasPrefix(to, "/") {
		return s, false
	}
	d.st.Done("")
	s.rewrites = append(slices.Clip(s.rewrites), rewriting(expression, strings.ReplaceAll(to, "\x00", "$")))
	return s, true
}

// target returns the location of a path that consists of a fixed text followed by groups, nil if the groups determine the location.
func (t *translator) target(list []*location, to string) *location {
	path, _, _ := strings.Cut(to, "?")
	begin, _, open := strings.Cut(path, "\x00")
	var best *location
	for _, l := range list {
		switch l.kind {
		case "=":
			if !open && l.path == begin {
				return l
			} else if open && strings.HasPrefix(l.path, begin) {
				return nil
			}
		case "", "^~":
			if strings.HasPrefix(begin, l.path) {
				if best == nil || len(l.path) > len(best.path) {
					best = l
				}
			} else if open && strings.HasPrefix(l.path, begin) {
				return nil
			}
		}
	}
	if best != nil && best.kind == "^~" {
		return best
	}
	for _, l := range list {
		if l.kind != "~" && l.kind != "~*" {
			continue
		}
		e, why := translateExpression(l.path, l.kind == "~*")
		if why != "" {
			return nil
		}
		both := site.Atom{Key: "path", Values: []site.Value{{Match: site.Regexp, Text: e}}}
		if !open {
			if both.Overlaps(site.Atom{Key: "path", Values: []site.Value{{Text: begin}}}) {
				return l
			}
		} else if both.Overlaps(site.Atom{Key: "path", Values: []site.Value{{Match: site.Begins, Text: begin}}}) {
			return nil
		}
	}
	return best
}
