package nginx

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// rewriteModule has the directives that run in order, in a server, a location or an if.
var rewriteModule = map[string]bool{"set": true, "break": true, "return": true, "if": true, "rewrite": true}

// run evaluates the directives of the rewrite module, and continues with then.
func (t *translator) run(block []*directive, s state, then func(state) proxymodel.Rules) proxymodel.Rules {
	for i, d := range block {
		if !rewriteModule[d.name] {
			continue
		}
		d.st.Done("")
		if t.exhausted() {
			return proxymodel.Close(d.st, proxymodel.ErrTooComplex)
		}
		rest := func(s state) proxymodel.Rules { return t.run(block[i+1:], s, then) }
		switch d.name {
		case "set":
			name := variableName(d.arg(0))
			if name == "args" {
				return proxymodel.Close(d.st, errors.New("a route changes the query only in rewrite"))
			}
			if t.triesExpressions(d.arg(1), 0) {
				s = s.captured("", false)
			}
			s = s.with(name, strings.ReplaceAll(t.expand(d.arg(1), s), "${uri}", lostValue))
		case "break":
			s.detached, s.relocate = s.detached || s.relocate, false
			return then(s)
		case "return":
			return t.answer(d, s)
		case "rewrite":
			return t.rewrite(d, s, rest, then)
		default:
			return t.branch(d, block[i+1:], s, then)
		}
	}
	return then(s)
}

// branch evaluates an if, which is followed by more directives.
func (t *translator) branch(d *directive, more []*directive, s state, then func(state) proxymodel.Rules) proxymodel.Rules {
	c, s := t.condition(d, s)
	inner := s
	if location := s.scope; location.of != nil { // the last if that matches replaces the settings of earlier ones
		if location.conditional {
			location = location.outer
		}
		inner.scope = &scope{outer: location, block: d.block, of: location.of, conditional: true}
	}
	return proxymodel.Branch(c, func() proxymodel.Rules {
		if causes := t.untranslated(&scope{block: d.block}, nil, reader{used: rewriteModule}); s.scope.of == nil && causes != nil {
			return proxymodel.CloseFor(causes)
		}
		return t.run(slices.Concat(d.block, more), inner, then)
	}, func() proxymodel.Rules { return t.run(more, s, then) })
}

// answer translates return.
func (t *translator) answer(d *directive, s state) proxymodel.Rules {
	text := d.arg(1)
	status, err := strconv.Atoi(d.arg(0))
	if err != nil {
		status, text = 302, d.arg(0)
	}
	switch {
	case slices.Contains([]int{301, 302, 303, 307, 308}, status):
		return t.redirect(s, d, status, text)
	case status == 444:
		d.st.Approximate("the client gets 403, as a distributor closes no connection without a response")
		return t.respond(s, d, proxymodel.Answer{Status: 403})
	}
	return t.bind(text, s, func(s state) proxymodel.Rules {
		a := proxymodel.Answer{Status: status, Body: t.expand(text, s)}
		if variable.MatchString(a.Body) || status == 204 && a.Body != "" {
			d.st.Approximate("the response has no body, as a body cannot have variables")
			a.Body = ""
		}
		return t.respond(s, d, a)
	})
}

// rewrite translates a rewrite. rest continues with the next directive, and then with the next phase.
func (t *translator) rewrite(d *directive, s state, rest, then func(state) proxymodel.Rules) proxymodel.Rules {
	e, to, flag := d.arg(0), d.arg(1), d.arg(2)
	c := proxymodel.MatchPCRE(e, d.st, func(v proxymodel.Value) proxymodel.Cond { return testPath(s.path, v) }).Of(d.st)
	skip := func() proxymodel.Rules { return rest(s.captured("", false)) }
	matched := s.captured(e, true)
	absolute := strings.HasPrefix(to, "http://") || strings.HasPrefix(to, "https://") || strings.HasPrefix(to, "$scheme")
	if absolute || flag == "redirect" || flag == "permanent" {
		return proxymodel.Branch(c, func() proxymodel.Rules { return t.rewriteToRedirect(d, matched) }, skip)
	}
	return proxymodel.Branch(c, func() proxymodel.Rules {
		return t.bind(to, matched, func(s state) proxymodel.Rules {
			next, err := rewriteOf(t.expand(to, s), e, s)
			if to == "$request_uri" {
				err = errRawPath
			}
			if flag != "" && flag != "last" && flag != "break" {
				err = errors.New("unknown flag")
			}
			if err != nil {
				return proxymodel.Close(d.st, err)
			}
			return s.path.Rewritten(next, d.st, func(p proxymodel.Path) proxymodel.Rules {
				s.path, s.internal, s.relocate, s.detached = p, true, flag != "break", s.detached || flag == "break"
				if flag == "" {
					return rest(s)
				}
				return then(s)
			})
		})
	}, skip)
}

var (
	errPathVariable = errors.New("a new path can have no variables other than captures and $uri")
	errRawPath      = errors.New("a route keeps the client's encoding without this; to remove a prefix, " +
		"write {path: /PREFIX, strip_prefix: /PREFIX, pool: NAME}")
)

// rewriteOf returns the rewrite for an expanded replacement, whose captures come from an expression on the current path.
func rewriteOf(to, e string, s state) (proxymodel.Path, error) {
	current := "${uri}"
	if !s.path.Changed() {
		current = requestPath
	}
	if strings.Contains(to, current) && !proxymodel.HasGroups(to) {
		to, e = strings.ReplaceAll(to, current, "/"+proxymodel.Group(1)), "^/(.*)$"
	}
	p := proxymodel.Path{Regexp: e}
	to, p.DropQuery = strings.CutSuffix(to, "?")
	p.To, p.Query, _ = strings.Cut(to, "?")
	if slices.ContainsFunc(variable.FindAllString(to, -1), func(v string) bool { return !proxymodel.HasGroups(v) }) {
		return p, errPathVariable
	}
	return p, nil
}

// wholePath maps the expressions that capture every path to the replacement that reproduces it.
var wholePath = map[string]string{
	"^/(.*)$": "/$1", "^/(.*)": "/$1", "/(.*)": "/$1", "^(.*)$": "$1", "^(.*)": "$1", "(.*)": "$1", "^(/.*)$": "$1",
}

func (t *translator) rewriteToRedirect(d *directive, s state) proxymodel.Rules {
	status := 302
	if d.arg(2) == "permanent" {
		status = 301
	}
	to, dropsQuery := strings.CutSuffix(d.arg(1), "?")
	if whole := wholePath[d.arg(0)]; whole != "" && strings.Contains(to, "://") {
		to = strings.Replace(to, whole, "${uri}", 1)
	}
	switch {
	case dropsQuery, strings.Contains(t.expand(to, s), "${request_uri}"): // nginx would repeat the query
	case strings.Contains(to, "?"):
		d.st.Approximate("the query of the request is dropped, as the location has its own")
	default:
		to += "${is_args}${args}"
	}
	return t.redirect(s, d, status, to)
}
