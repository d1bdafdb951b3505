package proxymodel

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// CookieFlags is a rule of cookie_flags. Of a list, the first one that matches a cookie applies.
type CookieFlags struct {
	Name   string `yaml:"name"`
	Regexp string `yaml:"regexp"`
	Path   string `yaml:"path"`
	CookieAttributes
}

// CookieAttributes are changes of the attributes of a cookie. The zero value changes nothing.
type CookieAttributes struct {
	Secure      *bool  `yaml:"secure"`
	HTTPOnly    *bool  `yaml:"http_only"`
	SameSite    string `yaml:"same_site"`
	Partitioned *bool  `yaml:"partitioned"`
}

// Add adds an attribute as it appears in a cookie, such as SameSite=Lax. It reports whether the attribute is a flag that it knows.
func (c *CookieAttributes) Add(attribute string) bool {
	switch text := strings.ToLower(strings.TrimSpace(attribute)); text {
	case "":
	case "secure":
		c.Secure = new(true)
	case "httponly":
		c.HTTPOnly = new(true)
	case "partitioned":
		c.Partitioned = new(true)
	case "samesite=lax", "samesite=strict", "samesite=none":
		c.SameSite = strings.TrimPrefix(text, "samesite=")
	default:
		return false
	}
	return true
}

// AddAll is like Add for attributes that are separated by semicolons. It reports whether it knows all of them.
func (c *CookieAttributes) AddAll(attributes string) bool {
	known := true
	for attribute := range strings.SplitSeq(attributes, ";") {
		known = c.Add(attribute) && known
	}
	return known
}

// Apply gives the attributes to the cookie of a sticky session, which always has HttpOnly.
func (c CookieAttributes) Apply(s *Sticky) {
	s.Secure, s.SameSite = s.Secure || (c.Secure != nil && *c.Secure), cmp.Or(c.SameSite, s.SameSite)
}

// ChainCookieFlags returns the rules that have the effect of two lists, one after the other. If both lists have expressions, these must
// match a name or its beginning literally. At most one list may have paths, and likewise names.
func ChainCookieFlags(first, second []CookieFlags) (out []CookieFlags) {
	for _, a := range append(slices.Clip(first), CookieFlags{}) {
		for _, b := range append(slices.Clip(second), CookieFlags{}) {
			both, overlap := a.followedBy(b)
			if overlap && !slices.ContainsFunc(out, both.isWithin) {
				out = append(out, both)
			}
		}
	}
	for len(out) > 0 && out[len(out)-1].CookieAttributes == (CookieAttributes{}) {
		out = out[:len(out)-1]
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// followedBy returns the rule for the cookies that match two rules, and whether there are any.
func (c CookieFlags) followedBy(next CookieFlags) (_ CookieFlags, overlap bool) {
	return CookieFlags{
		Name: cmp.Or(c.Name, next.Name), Regexp: max(c.Regexp, next.Regexp), Path: cmp.Or(c.Path, next.Path),
		CookieAttributes: CookieAttributes{
			Secure: cmp.Or(next.Secure, c.Secure), HTTPOnly: cmp.Or(next.HTTPOnly, c.HTTPOnly), SameSite: cmp.Or(next.SameSite, c.SameSite),
			Partitioned: cmp.Or(next.Partitioned, c.Partitioned),
		},
	}, strings.HasPrefix(c.Regexp, next.Regexp) || strings.HasPrefix(next.Regexp, c.Regexp)
}

// isWithin reports whether another rule is known to match all cookies of this one.
func (c CookieFlags) isWithin(other CookieFlags) bool {
	return slices.Contains([]string{"", c.Name}, other.Name) && slices.Contains([]string{"", c.Regexp}, other.Regexp) &&
		strings.HasPrefix(c.Path, other.Path)
}

// eitherCookieFlags returns the rules for responses to which one of two lists applies, when it is not known which. ok is false unless
// both only add flags to cookies that they select by the beginning of the name.
func eitherCookieFlags(then, otherwise []CookieFlags) (_ []CookieFlags, ok bool) {
	if reflect.DeepEqual(then, otherwise) {
		return then, true
	}
	for _, c := range slices.Concat(then, otherwise) {
		removes := reflect.DeepEqual(c.Secure, new(false)) || reflect.DeepEqual(c.HTTPOnly, new(false)) || c.SameSite == "unset"
		if removes || c.Name+c.Path != "" || strings.HasPrefix(c.Regexp, "(") {
			return nil, false
		}
	}
	return ChainCookieFlags(otherwise, then), true
}
