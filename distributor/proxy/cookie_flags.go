package proxy

import (
	"bytes"
	"slices"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// setCookieFlags applies the route's cookie_flags to the cookies of a server's response.
func (x *exchange) setCookieFlags(r *message.Response) {
	if x.route.CookieFlags == nil {
		return
	}
	for i := range r.Fields {
		f := &r.Fields[i]
		if !f.Is("set-cookie") {
			continue
		}
		if value := withCookieFlags(f.Value, x.route.CookieFlags); value != nil {
			f.Value, f.Line = value, nil
		}
	}
}

// withCookieFlags applies the first rule that matches a cookie. It returns nil if none does.
func withCookieFlags(cookie []byte, rules []distconf.CookieFlags) []byte {
	parts := bytes.Split(cookie, []byte{';'})
	name, _ := cutCookiePart(parts[0])
	var path []byte
	for _, part := range parts[1:] {
		if attribute, value := cutCookiePart(part); bytes.EqualFold(attribute, []byte("path")) {
			path = value // browsers use the last one
		}
	}
	i := slices.IndexFunc(rules, func(rule distconf.CookieFlags) bool { return matchesCookie(&rule, name, path) })
	if i < 0 {
		return nil
	}
	out := append(make([]byte, 0, len(cookie)+len(rules[i].Append)), parts[0]...)
	for _, part := range parts[1:] {
		attribute, _ := cutCookiePart(part)
		removed := slices.ContainsFunc(rules[i].Remove, func(s string) bool { return bytes.EqualFold(attribute, []byte(s)) })
		if len(attribute) > 0 && !removed {
			out = append(append(out, ';'), part...)
		}
	}
	return append(out, rules[i].Append...)
}

func matchesCookie(rule *distconf.CookieFlags, name, path []byte) bool {
	named := rule.Name == "" || bytes.EqualFold(name, []byte(rule.Name))
	if !named || !bytes.HasPrefix(path, []byte(rule.Path)) {
		return false
	}
	return rule.Regexp == nil || rule.Regexp.Match(name)
}

// cutCookiePart splits the text between two semicolons of a cookie.
func cutCookiePart(part []byte) (name, value []byte) {
	name, value, _ = bytes.Cut(part, []byte{'='})
	return message.TrimSpace(name), message.TrimSpace(value)
}
