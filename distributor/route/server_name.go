package route

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// maxServerName is the length limit of a DNS name in bytes. It bounds the time that regular expressions spend on a server name.
const maxServerName = 255

// usesServerNameRegexp reports whether a route or one of its exclusions has server_name_regexp.
func usesServerNameRegexp(r *distconf.Route) bool {
	return r.ServerNameRegexp != nil || slices.ContainsFunc(r.Not, usesServerNameRegexp)
}

// validServerName reports whether a server name is short enough for regular expressions, and consists of visible ASCII characters.
func validServerName(name []byte) bool {
	return len(name) <= maxServerName && !slices.ContainsFunc(name, func(c byte) bool { return c <= ' ' || c > '~' })
}

// matchesServerName evaluates server_name and server_name_regexp.
func (e *entry) matchesServerName(name []byte) bool {
	return (len(e.ServerNames) == 0 || anyServerName(e.ServerNames, name)) &&
		(e.ServerNameRegexp == nil || len(name) > 0 && e.ServerNameRegexp.Match(name))
}
