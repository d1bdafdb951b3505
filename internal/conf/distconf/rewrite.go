package distconf

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
)

// maxRewrites is the maximum number of rewrites in one route.
const maxRewrites = 32

// Rewrite replaces the path of a request to the pool.
type Rewrite struct {
	// Regexps are matched against the percent-decoded path. The first one that matches provides the capture groups for To; if none matches,
	// the rewrite is skipped. An empty list always matches.
	Regexps  []*regexp.Regexp
	To       []Part
	HasQuery bool // To has a query; the query of the request is appended to it
	OwnQuery bool // the query of the request is discarded
}

type rawRewrite struct {
	Regexp conf.Value `yaml:"regexp"`
	To     conf.Value `yaml:"to"`
}

// rewrites reads the path rewrites of a route.
func (x *routeReader) rewrites() {
	list := x.raw.Rewrite
	if len(list) == 0 {
		return
	}
	switch {
	case !x.raw.Pool.Set:
		x.r.Errorf(list[0].Pos, "rewrite", "requires a route with pool")
		return
	case x.raw.StripPrefix.Set || x.raw.AddPrefix.Set:
		x.r.Errorf(list[0].Pos, "rewrite", "cannot be combined with strip_prefix and add_prefix: use the complete path in rewrite")
		return
	case len(list) > maxRewrites:
		x.r.Errorf(list[maxRewrites].Pos, "rewrite", "%d are too many: must be at most %d", len(list), maxRewrites)
		return
	}
	for i := range list {
		raw, r := &list[i].V, x.r.In("rewrite")
		if !r.Required(raw.To, "to", list[i].Pos) {
			continue
		}
		out := Rewrite{Regexps: x.pathExpressions()}
		if raw.Regexp.Set {
			out.Regexps = []*regexp.Regexp{expression(r, raw.Regexp)}
			if out.Regexps[0] == nil {
				continue
			}
		}
		text := raw.To.Text
		switch {
		case !strings.HasPrefix(text, "/"):
			r.Errorf(raw.To.Pos, "to", "%q must begin with a slash", text)
			continue
		case len(text) > maxText || strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c > '~' || c == '#' || c == '\\' }):
			r.Errorf(raw.To.Pos, "to", "%q must be at most %d printable ASCII characters without spaces, # and backslashes: percent-encode others", text, maxText)
			continue
		}
		path, query, _ := strings.Cut(text, "?")
		if strings.Contains(path+"/", "/./") || strings.Contains(path+"/", "/../") {
			r.Errorf(raw.To.Pos, "to", "%q has a dot segment: use the resulting path", text)
			continue
		}
		out.OwnQuery = strings.HasSuffix(text, "?")
		if query = strings.TrimSuffix(query, "?"); query != "" {
			path, out.HasQuery = path+"?"+query, true
		}
		var missing string
		out.To, missing = groupParts([]Part{{Text: path}}, out.Regexps)
		if missing != "" {
			r.Errorf(raw.To.Pos, "to", "%s", x.noGroup(missing, raw.Regexp.Set))
			continue
		}
		x.out.Rewrites = append(x.out.Rewrites, out)
	}
}

// pathExpressions returns the regular expressions of the route's path conditions. It returns nil if any condition has no regular
// expression, because capture groups could then be undefined.
func (x *routeReader) pathExpressions() (out []*regexp.Regexp) {
	for i := range x.out.Paths {
		if x.out.Paths[i].Regexp == nil {
			return nil
		}
		out = append(out, x.out.Paths[i].Regexp)
	}
	return out
}

// noGroup returns the error message for a reference to a missing capture group.
func (x *routeReader) noGroup(group string, own bool) string {
	const example = `such as {regexp: "^/shop/(.*)$"}`
	switch {
	case own:
		return fmt.Sprintf("regexp has no capture group for %s: put parentheses around that part", group)
	case len(x.out.Paths) == 0:
		return fmt.Sprintf("there is no capture group for %s: add a path condition with one, %s", group, example)
	case x.pathExpressions() == nil:
		return fmt.Sprintf("there is no capture group for %s, because %s is not a regular expression: change path to one with parentheses, %s", group,
			x.out.Paths[slices.IndexFunc(x.out.Paths, func(p Path) bool { return p.Regexp == nil })], example)
	}
	return fmt.Sprintf("not every regexp of path has a capture group for %s: put parentheses around that part, %s", group, example)
}

// redirectGroups replaces references to capture groups in a redirect. A reference without a group remains literal text, as in earlier
// versions.
func (x *routeReader) redirectGroups(to *Redirect) {
	if !slices.ContainsFunc(to.Location, func(p Part) bool { return p.Of == OfText && strings.Contains(p.Text, "$") }) {
		return
	}
	pos := x.raw.Redirect.V.Location.Pos
	expressions := x.pathExpressions()
	parts, missing := groupParts(to.Location, expressions)
	if missing != "" {
		x.warn(pos, label("routes", len(x.file.Routes), x.raw.Name), "redirect: location: %s", x.noGroup(missing, false))
		return
	}
	host := !strings.HasPrefix(x.raw.Redirect.V.Location.Text, "/")
	for i, p := range parts {
		switch {
		case i == 0 && host:
			_, rest, _ := strings.Cut(p.Text, "://")
			host = !strings.Contains(rest, "/")
		case p.Of == OfText && strings.Contains(p.Text, "/") || p.Of == OfPath:
			host = false
		case p.Of == OfGroup && host:
			x.r.In("redirect").Errorf(pos, "location", "a capture group cannot be part of the host, because clients could then choose the destination: put a slash before it")
			return
		case p.Of == OfGroup, p.Of == OfQueryGroup:
			to.Regexps = expressions
		}
	}
	to.Location = parts
}

// groupParts replaces $1, ${12} and ${name} in texts with parts. If an expression lacks a group, it returns the first such reference as
// missing. A dollar sign before anything else is literal text.
func groupParts(parts []Part, expressions []*regexp.Regexp) (out []Part, missing string) {
	query := false
	for _, p := range parts {
		if p.Of != OfText {
			out = append(out, p)
			continue
		}
		begin := 0
		for i := 0; i < len(p.Text); i++ {
			query = query || p.Text[i] == '?'
			name, size := reference(p.Text[i:])
			if size == 0 {
				continue
			}
			part := Part{Of: OfGroup, Groups: new([]int)}
			if query {
				part.Of = OfQueryGroup
			}
			for _, e := range expressions {
				n, err := strconv.Atoi(name)
				if err != nil {
					n = e.SubexpIndex(name)
				}
				if n < 0 || n > e.NumSubexp() {
					return nil, p.Text[i : i+size]
				}
				*part.Groups = append(*part.Groups, n)
			}
			if len(expressions) == 0 {
				return nil, p.Text[i : i+size]
			}
			if begin < i {
				out = append(out, Part{Text: strings.Clone(p.Text[begin:i])})
			}
			out = append(out, part)
			begin = i + size
			i = begin - 1
		}
		if begin < len(p.Text) {
			out = append(out, Part{Text: strings.Clone(p.Text[begin:])})
		}
	}
	return out, ""
}

// reference returns the name or number of the capture group that the reference at the beginning of s refers to, and the length of the
// reference.
func reference(s string) (name string, size int) {
	if len(s) < 2 || s[0] != '$' {
		return "", 0
	}
	if '0' <= s[1] && s[1] <= '9' {
		return s[1:2], 2
	}
	name, _, closed := strings.Cut(s[1:], "}")
	if name, braced := strings.CutPrefix(name, "{"); closed && braced && name != "" {
		return name, len(name) + 3
	}
	return "", 0
}

// asterisk warns about paths such as /api/*, which match all paths below /api in other proxies.
func (x *routeReader) asterisk(v conf.Value, key string) {
	if rest, ok := strings.CutSuffix(v.Text, "*"); ok {
		fix := "a prefix includes all paths below it: use " + strings.TrimSuffix(rest, "/")
		if rest == "/" {
			fix = "omit the condition to match all paths"
		} else if !strings.HasSuffix(rest, "/") {
			fix = fmt.Sprintf("use {regexp: %q}", "^"+regexp.QuoteMeta(rest))
		}
		x.warn(v.Pos, label("routes", len(x.file.Routes), x.raw.Name), "%s: %q matches only an asterisk in the path: %s", key, v.Text, fix)
	}
}
