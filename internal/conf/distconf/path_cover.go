package distconf

import (
	"slices"
	"strings"
)

// coversPaths reports whether each path that matches b also matches a. An empty list matches all paths.
func coversPaths(a, b []Path) bool {
	return slices.ContainsFunc(a, Path.matchesAll) || covers(a, b, Path.covers)
}

func (p Path) matchesAll() bool {
	if p.Match == Prefix {
		return p.Value == ""
	}
	text, suffices := p.beginning()
	return suffices && len(text) <= 1
}

func (p Path) covers(other Path) bool {
	text, _ := other.beginning()
	if p.Match == Prefix {
		rest, below := strings.CutPrefix(text, p.Value)
		whole := rest == "" && other.Match != Regexp
		return below && (whole || strings.HasPrefix(rest, "/"))
	}
	own, suffices := p.beginning()
	return (suffices && strings.HasPrefix(text, own)) || p.equal(other)
}

func (p Path) equal(other Path) bool { return p.Match == other.Match && p.Value == other.Value }

// beginning returns a text with which all matching paths begin, and whether every path that begins with it matches. It only understands
// the simplest regular expressions.
func (p Path) beginning() (text string, suffices bool) {
	if p.Match != Regexp {
		return p.Value, false
	}
	anything := []string{"", ".*", ".*$", "(.*)", "(.*)$"}
	rest, anchored := strings.CutPrefix(p.Value, "^")
	if !anchored || !strings.HasPrefix(rest, "/") {
		return "", slices.Contains(anything, strings.TrimPrefix(rest, "/"))
	}
	if strings.Contains(rest, "|") { // an alternative may begin differently
		return "", false
	}
	end := strings.IndexAny(rest, `\.+*?()[]{}^$`)
	if end < 0 {
		return rest, true
	}
	if strings.ContainsAny(rest[end:end+1], "*?{") { // the last character is optional
		return strings.ToValidUTF8(rest[:end-1], ""), false
	}
	return rest[:end], slices.Contains(anything, rest[end:])
}
