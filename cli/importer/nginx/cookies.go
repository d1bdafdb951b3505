package nginx

import (
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// cookieValues returns the texts with variables on which the flags of cookies depend.
func cookieValues(s *scope) (out string) {
	for _, d := range s.all("proxy_cookie_flags") {
		out += strings.Join(d.args[min(1, len(d.args)):], " ") + " "
	}
	return out + values(s, "proxy_cookie_path", 1)
}

// cookieRules translates proxy_cookie_path and proxy_cookie_flags.
func (l *leaf) cookieRules(a *proxymodel.Action) {
	var byPath []proxymodel.CookieFlags
	for _, d := range l.takeAll("proxy_cookie_path") {
		from := l.expand(d.arg(0), l.state)
		to, attributes, _ := strings.Cut(l.expand(d.arg(1), l.state), ";")
		flags := proxymodel.CookieFlags{Path: from}
		switch known := flags.AddAll(attributes); {
		case from == "off":
			continue
		case !strings.HasPrefix(from, "/") || variable.MatchString(from+to) || !known:
			l.fail(d, errors.New("rewrite_cookie_path replaces fixed prefixes of the path only"))
		case from != to || len(l.scope.all(d.name)) > 1:
			a.RewriteCookiePath = append(a.RewriteCookiePath, proxymodel.Replacement{From: from, To: strings.TrimSpace(to)})
		}
		byPath = append(byPath, flags)
	}
	var byName []proxymodel.CookieFlags
	for _, d := range l.takeAll("proxy_cookie_flags") {
		if d.arg(0) != "off" || len(d.args) > 1 {
			byName = append(byName, l.cookieFlags(d))
		}
	}
	a.CookieFlags = proxymodel.ChainCookieFlags(byPath, byName)
}

// cookieFlags returns the rule of a proxy_cookie_flags. nginx ignores the letter case of names, even in expressions.
func (l *leaf) cookieFlags(d *directive) (out proxymodel.CookieFlags) {
	switch e, isRegexp := strings.CutPrefix(d.arg(0), "~"); {
	case !isRegexp:
		out.Name = l.expand(e, l.state)
	case !proxymodel.ValidRegexp(e):
		l.fail(d, proxymodel.ErrRegexp)
	case e != "":
		out.Regexp = "(?i)" + e
	}
	texts := out.Name
	for _, arg := range d.args[min(1, len(d.args)):] {
		flag := strings.ToLower(l.expand(arg, l.state))
		texts += " " + flag
		switch flag {
		case "nosecure":
			out.Secure = new(false)
		case "nohttponly":
			out.HTTPOnly = new(false)
		case "nosamesite":
			out.SameSite = "unset"
		default:
			out.Add(flag) // nginx ignores unknown flags too
		}
	}
	if variable.MatchString(texts) {
		l.fail(d, errors.New("the names and flags in cookie_flags cannot depend on the request in this way"))
	}
	return out
}

// sticky translates the directive of that name. Sessions that are not in a cookie get a hash, because their clients may keep no cookies.
func sticky(d *directive, p *proxymodel.Pool) {
	inCookie := func(arg string) bool { return strings.Contains(arg, "cookie") }
	byKey := d.arg(0) == "learn" || d.arg(0) == "route"
	if byKey && slices.ContainsFunc(d.args, func(arg string) bool { return strings.Contains(arg, "$") && !inCookie(arg) }) {
		d.st.Approximate(proxymodel.HashesClient)
		p.Balance, p.Hash = "", proxymodel.Hash{By: "client"}
	}
	if byKey && !slices.ContainsFunc(d.args, inCookie) {
		return
	}
	d.st.Approximate(proxymodel.OwnCookie)
	p.Sticky = &proxymodel.Sticky{Enabled: true}
	var attributes proxymodel.CookieAttributes
	attributes.AddAll(strings.Join(d.args, ";"))
	attributes.Apply(p.Sticky)
}
