package haproxy

import (
	"errors"
	"regexp"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

var (
	backreference = regexp.MustCompile(`\\(\d)`)
	groupSyntax   = regexp.MustCompile(`\$[\d{]`)
	// substitution is the usual way to strip a prefix.
	substitution = regexp.MustCompile(`^%\[path,regsub\(["']?(\^[^,]+?)["']?,["']?([^,]*?)["']?(?:,g?)?\)\]$`)

	errPathFormat = errors.New("a new path can have no samples other than the path itself")
)

// changePath translates the actions that change the path.
func (r *rule) changePath(s state) proxymodel.Rules {
	next, err := r.rewrite()
	if err != nil {
		return proxymodel.Close(r.st, err)
	}
	rewritten := func() proxymodel.Rules {
		return s.path.Rewritten(next, r.st, func(p proxymodel.Path) proxymodel.Rules {
			changed := s
			changed.path = p
			return r.next(changed)
		})
	}
	if next.Regexp == "" {
		return rewritten()
	}
	matches := proxymodel.MatchPCRE(next.Regexp, r.st, func(v proxymodel.Value) proxymodel.Cond { return s.path.Test(v) }).Of(r.st)
	if s.path.Changed() {
		return proxymodel.Branch(matches, rewritten, func() proxymodel.Rules { return r.next(s) })
	}
	return proxymodel.BranchOnRewrite(matches, next, rewritten, func() proxymodel.Rules { return r.next(s) })
}

// rewrite returns the change that the action describes.
func (r *rule) rewrite() (p proxymodel.Path, err error) {
	withQuery := !strings.HasSuffix(r.verb, "-path")
	text := r.arg(0)
	if groupSyntax.MatchString(r.arg(1)) || groupSyntax.MatchString(text) {
		return p, errors.New("a route would read the dollar sign in the new path as a capture group")
	}
	m := substitution.FindStringSubmatch(text)
	plainExpression := m != nil && proxymodel.ValidRegexp(m[1]) && !strings.Contains(m[1], "|")
	switch {
	case strings.HasPrefix(r.verb, "replace"):
		p = proxymodel.Path{Regexp: text, To: backreference.ReplaceAllString(strings.ReplaceAll(r.arg(1), `\/`, "/"), "$${$1}")}
		if withQuery && !p.ReplacesPrefix() {
			return p, errors.New("a route cannot rewrite path and query together; use replace-path")
		}
	case plainExpression && !withQuery:
		rest := proxymodel.Group(regexp.MustCompile(m[1]).NumSubexp() + 1)
		p = proxymodel.Path{Regexp: m[1] + "(.*)$", To: backreference.ReplaceAllString(m[2], "$${$1}") + rest}
	case strings.Contains(text, "%[path]"):
		p = proxymodel.Path{Regexp: "^/(.*)$", To: strings.ReplaceAll(text, "%[path]", "/"+proxymodel.Group(1)), DropQuery: withQuery}
	default:
		p = proxymodel.Path{To: text, DropQuery: withQuery}
	}
	if withQuery && p.DropQuery {
		p.To, p.Query, _ = strings.Cut(p.To, "?")
	}
	if strings.ContainsAny(p.To, "%?") || strings.ContainsAny(p.Regexp+p.Query, "%;") || strings.Contains(text, "$") && p.Regexp == "" {
		return p, errPathFormat
	}
	return p, nil
}
