package distconf

import (
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
)

// closeMistakes reports and closes the conditions of a restriction that no request would satisfy. It replaces them with what was meant.
func (rd *reader) closeMistakes(r *conf.Reader, w *rawRoute, i int) {
	f := rd.file
	route := &f.Routes[i]
	if route.Pool >= 0 && !route.Protects() { // its exclusions keep requests from the pool
		for j := 0; j < len(w.Not) && len(w.Not) == len(route.Not); j++ {
			if group := *route.Not[j]; correctPaths(r.In("not"), w.Not[j].V.Path, &group) {
				rd.closeBefore(i, &group, f.matchingListeners(route), rd.origins[i])
			}
		}
	}
	if !route.restricts() {
		return
	}
	if meant := *route; correctPaths(r, w.Path, &meant) {
		rd.closeMeant(i, &meant, nil, f.matchingListeners(route), rd.origins[i])
	}
	if listeners := f.matchingListeners(route); route.Protects() && !slices.ContainsFunc(listeners, f.trustsProxies) {
		meant := *route
		meant.Headers = slices.DeleteFunc(slices.Clone(route.Headers), func(h Field) bool { return h.forwarded() && h.Match != Absent })
		if len(meant.Headers) < len(route.Headers) && len(listeners) > 0 {
			r.Unenforceable(w.Header[0].Pos, "header", "can never match, because the listeners ignore X-Forwarded- fields, which clients "+
				"could forge: list trusted proxies in forwarded_from")
			if meant.hasPlace() {
				rd.closeBefore(i, &meant, listeners, rd.origins[i])
			}
		}
	}
}

func (f *File) trustsProxies(listener int) bool { return len(f.Listeners[listener].ForwardedFrom) > 0 }

// forwarded reports whether only trusted proxies may send the header field.
func (f *Field) forwarded() bool {
	name := strings.ToLower(f.Name)
	return strings.HasPrefix(name, "x-forwarded-") || name == "forwarded"
}

// withoutSlash matches a regular expression that requires a letter or digit at the beginning.
var withoutSlash = regexp.MustCompile(`^\^\w[^|?*{][^|]*$`)

// correctPaths reports the paths of a route that have the wildcards of other proxies, or lack their first slash. If there are any, it
// leaves only them in route.Paths, in a form that matches what was meant.
func correctPaths(r *conf.Reader, list oneOrMore[rawPath], route *Route) bool {
	var meant []Path
	for i := range list {
		w, p := &list[i], route.Paths[i]
		switch text := w.V.Prefix.Text + w.V.Exact.Text; {
		case strings.Contains(text, "*"):
			p = globPath(p)
			fix := p.String()
			if p.Match == Regexp {
				fix = "{regexp: '" + p.Value + "'}"
			}
			r.Unenforceable(w.Pos, "path", "%q matches only an asterisk, so the restriction would not apply: write %s", text, fix)
		case p.Match == Regexp && withoutSlash.MatchString(p.Value):
			p = regexpPath("^/" + p.Value[1:])
			r.Unenforceable(w.Pos, "path", "%q can never match, because a path begins with a slash: write %s", w.V.Regexp.Text, p.Value)
		default:
			continue
		}
		meant = append(meant, p)
	}
	route.Paths = meant
	return meant != nil
}

// globPath returns the condition for a path in which an asterisk stands for any text.
func globPath(p Path) Path {
	if prefix, ok := strings.CutSuffix(p.Value, "/*"); ok && !strings.Contains(prefix, "*") {
		return Path{Match: Prefix, Value: prefix}
	}
	valid := strings.ToValidUTF8(p.Value, "*")
	return regexpPath("^" + strings.TrimSuffix(strings.ReplaceAll(regexp.QuoteMeta(valid), `\*`, ".*"), ".*"))
}

// regexpPath returns the condition for a valid regular expression.
func regexpPath(text string) Path {
	return Path{Match: Regexp, Value: text, Regexp: regexp.MustCompile("(?s)" + text)}
}
