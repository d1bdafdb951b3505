package distconf

import (
	"regexp"
	"regexp/syntax"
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

// anchor matches a ^ that is neither escaped nor the negation of a class.
var anchor = regexp.MustCompile(`(^|[(|:)])\^`)

// lacksSlash reports whether an expression is anchored to the beginning of a path, and requires something other than a slash there.
func lacksSlash(e *regexp.Regexp) bool {
	tree, err := syntax.Parse(e.String(), syntax.Perl)
	if err != nil {
		return false
	}
	program, err := syntax.Compile(tree.Simplify())
	return err == nil && !mayBeginWithSlash(program, uint32(program.Start), false, map[uint32]bool{})
}

// mayBeginWithSlash follows a program from an instruction to its first character. anchored is set after a ^.
func mayBeginWithSlash(p *syntax.Prog, at uint32, anchored bool, seen map[uint32]bool) bool {
	if seen[at] {
		return !anchored
	}
	seen[at] = true
	switch i := &p.Inst[at]; i.Op {
	case syntax.InstAlt, syntax.InstAltMatch:
		return mayBeginWithSlash(p, i.Out, anchored, seen) || mayBeginWithSlash(p, i.Arg, anchored, seen)
	case syntax.InstCapture, syntax.InstNop:
		return mayBeginWithSlash(p, i.Out, anchored, seen)
	case syntax.InstEmptyWidth:
		return mayBeginWithSlash(p, i.Out, anchored || syntax.EmptyOp(i.Arg) == syntax.EmptyBeginText, seen)
	case syntax.InstRune, syntax.InstRune1:
		return !anchored || i.MatchRune('/') || i.MatchRune('*') // OPTIONS *
	default:
		return true
	}
}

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
		case p.Match == Regexp && lacksSlash(p.Regexp):
			p = withSlash(p)
			r.Unenforceable(w.Pos, "path", "%q can never match, because a path begins with a slash: write %s", w.V.Regexp.Text, p.Value)
		default:
			continue
		}
		meant = append(meant, p)
	}
	route.Paths = meant
	return meant != nil
}

// withSlash returns the condition for a regular expression with a slash after each anchor.
func withSlash(p Path) Path {
	text := anchor.ReplaceAllString(p.Value, "${1}^/")
	if _, err := regexp.Compile(text); err != nil {
		return p
	}
	return regexpPath(text)
}

// anyText has the ways in which other programs write "any text".
var anyText = regexp.MustCompile(`\(\.\*\)|\.\*|\*+`)

// globPath returns the condition for a path in which asterisks stand for any text.
func globPath(p Path) Path {
	p.Value = strings.TrimSuffix(anyText.ReplaceAllString(p.Value, "*"), "$")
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
