package proxymodel

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// AddCaveat records a difference that no directive causes.
func (s *Site) AddCaveat(text string) {
	if !slices.Contains(s.caveats, text) {
		s.caveats = append(s.caveats, text)
	}
}

// MappedAddresses is the caveat for an IPv6 socket that also accepts IPv4 connections.
const MappedAddresses = "the addresses of IPv4 clients no longer have the prefix ::ffff: in header fields and logs"

// KeepAliveCaveat is the caveat for TCP keepalive, which is optional in the old proxies.
const KeepAliveCaveat = "clients and tunnels always have TCP keepalive, which detects a vanished peer within 2m"

// DefaultTimeouts describes the timeouts of a distributor whose file sets none.
func DefaultTimeouts() string {
	t := &distconf.DefaultTimeouts
	return fmt.Sprintf("connect %s, server %s, request %s, client %s, keep_alive %s, tunnel %s",
		FormatDuration(distconf.DefaultConnectTimeout), FormatDuration(distconf.DefaultTimeout), FormatDuration(t.Request),
		FormatDuration(t.Client), FormatDuration(t.KeepAlive), FormatDuration(t.Tunnel))
}

// ServesRequests reports whether the site has an HTTP or HTTPS listener.
func (s *Site) ServesRequests() bool { return slices.ContainsFunc(s.Listeners, (*Listener).requests) }

// Caveats returns the differences between the programs that affect this site. Unlike notes, they leave the translation exact.
func (s *Site) Caveats() (out []string) {
	if s.ServesRequests() {
		out = append(out, "a header that is too large gets 431; the limit can be 1 KiB lower than before, and is at most 64 KiB and 256 fields",
			"paths that begin with //, other spellings of a restricted path such as /Admin, and other ambiguous requests get 400")
	}
	if slices.ContainsFunc(s.Listeners, (*Listener).dependsOnPath) {
		text := "routes match and rewrite paths without their parameters (/a;b=1)"
		if !s.Decodes {
			text += " and after decoding them (/%61)"
		}
		out = append(out, text+", so such a request can get another pool, target or redirect, or 400")
	}
	if s.hasRule(func(r Rule) bool { return r.StripPrefix != "" }) {
		out = append(out, "servers also get X-Forwarded-Prefix with the prefix that a route has removed")
	}
	if s.Decodes && s.hasRule(func(r Rule) bool { return r.Rewrite.Changed() || r.StripPrefix != "" || r.AddPrefix != "" }) {
		out = append(out, "a changed path keeps the client's percent-encoding, such as %c3 or %2F, which nginx decodes and encodes again")
	}
	return append(out, s.caveats...)
}

func (s *Site) hasRule(match func(Rule) bool) bool {
	return slices.ContainsFunc(s.Listeners, func(l *Listener) bool { return slices.ContainsFunc(l.Rules, match) })
}

func (l *Listener) dependsOnPath() bool {
	return slices.ContainsFunc(l.Rules, func(r Rule) bool {
		return r.Rewrite.Changed() || r.StripPrefix != "" ||
			slices.ContainsFunc(r.literals(), func(x Literal) bool { return x.Key == KeyPath && !r.guard })
	})
}
