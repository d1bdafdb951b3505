package haproxy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// wholeCookie matches the expressions whose first group is a whole cookie: any, one that begins with a text, or one without an attribute.
// Its own groups are that text, and the condition on the attribute.
var wholeCookie = regexp.MustCompile(`^\^?\(\^?(?:([\w=-]*)\.[*+]|(\(\?:\.\(\?![^()]*\)\)\*))\$?\)\$?$`)

// addCookieFlags translates a rule that only appends attributes such as Secure to cookies. ok is false for any other rule.
func (r *rule) addCookieFlags(s state) (_ state, ok bool) {
	m := wholeCookie.FindStringSubmatch(r.arg(1))
	if m == nil || !strings.HasPrefix(r.verb, "replace-") || !strings.EqualFold(r.arg(0), "Set-Cookie") {
		return s, false
	}
	var flags proxymodel.CookieFlags
	cookie, attributes, _ := strings.Cut(r.arg(2), ";")
	if strings.TrimSpace(cookie) != `\1` || !flags.AddAll(attributes) {
		return s, false
	}
	beginning := m[1]
	name, value, whole := strings.Cut(beginning, "=")
	if whole {
		flags.Regexp = "^" + name + "$"
	} else if name != "" {
		flags.Regexp = "^" + name
	}
	if value != "" || m[2] != "" {
		r.st.Approximate("cookies get the attributes whatever their value and their own attributes are")
	}
	s.cookieFlags = proxymodel.ChainCookieFlags(s.cookieFlags, []proxymodel.CookieFlags{flags})
	s.response = slices.Clone(s.response)
	for i, h := range s.response { // cookie_flags only applies to the cookies of servers
		if h.Op != proxymodel.OpRemove && h.Matches("Set-Cookie") && strings.HasPrefix(h.Value, beginning) {
			s.response[i].Value = strings.TrimSuffix(h.Value, ";") + ";" + attributes
		}
	}
	return s, true
}

// insertedCookie returns the sticky cookie for a cookie line with insert.
func insertedCookie(l *line) *proxymodel.Sticky {
	out := &proxymodel.Sticky{Cookie: l.word(1), Secure: slices.Contains(l.words, "secure"), Domain: l.after("domain")}
	var attributes proxymodel.CookieAttributes
	for i, w := range l.words {
		if w == "attr" {
			attributes.AddAll(l.word(i + 1))
		}
	}
	attributes.Apply(out)
	return out
}
