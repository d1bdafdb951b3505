package distconf

import (
	"regexp"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/drover-lb/drover/internal/conf"
)

// CookieFlags is a rule that changes the attributes of the cookies that servers set. All of its conditions must hold.
type CookieFlags struct {
	Name   string         // of the cookie, in any letter case; "": any
	Regexp *regexp.Regexp // must match the name; nil: any
	Path   string         // prefix of the Path attribute as the server has set it; "": any, or none

	Remove []string // names of the attributes to remove, including those that Append replaces
	Append string   // attributes, each preceded by a semicolon
}

type rawCookieFlags struct {
	Name        conf.Value `yaml:"name"`
	Regexp      conf.Value `yaml:"regexp"`
	Path        conf.Value `yaml:"path"`
	Secure      conf.Value `yaml:"secure"`
	HTTPOnly    conf.Value `yaml:"http_only"`
	SameSite    conf.Value `yaml:"same_site"`
	Partitioned conf.Value `yaml:"partitioned"`
}

// cookieFlags reads the rules of cookie_flags.
func (x *routeReader) cookieFlags() (out []CookieFlags) {
	list, r := x.raw.CookieFlags, x.r.In("cookie_flags")
	if len(list) == 0 || !x.acceptsResponseRules(r, len(list), list[0].Pos) {
		return nil
	}
	for i := range list {
		w := &list[i].V
		rule := CookieFlags{Name: strings.Clone(w.Name.Text), Path: strings.Clone(w.Path.Text)}
		if w.Name.Set && !httpguts.ValidHeaderFieldName(rule.Name) {
			r.Errorf(w.Name.Pos, "name", "%q is not the name of a cookie: omit the key to select all cookies", rule.Name)
		}
		if w.Regexp.Set {
			rule.Regexp = expression(r, w.Regexp)
		}
		if w.Path.Set {
			cookiePath(r, w.Path, "path")
		}
		rule.readAttributes(r, w)
		if selects := w.Name.Set || w.Regexp.Set || w.Path.Set; !selects && rule.Remove == nil {
			r.Errorf(list[i].Pos, "", "must have secure, http_only, same_site or partitioned, such as {secure: true}")
		}
		out = append(out, rule)
	}
	return out
}

func (c *CookieFlags) readAttributes(r *conf.Reader, w *rawCookieFlags) {
	flag := func(v conf.Value, key, attribute string) {
		if v.Set {
			c.Remove = append(c.Remove, attribute)
		}
		if r.Bool(v, key, false) {
			c.Append += "; " + attribute
		}
	}
	flag(w.Secure, "secure", "Secure")
	flag(w.HTTPOnly, "http_only", "HttpOnly")
	if site := sameSite(r, w.SameSite); site != "" {
		c.Remove = append(c.Remove, "SameSite")
		if site != "unset" {
			c.Append += "; SameSite=" + site
		}
	}
	flag(w.Partitioned, "partitioned", "Partitioned")
}
