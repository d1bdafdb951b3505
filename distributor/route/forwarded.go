package route

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// ReportedClient returns the client that a trusted proxy reports in one line of the listener's client_header, or of X-Forwarded-For. The
// result is invalid if the line has something other than an address there. Unless it is final, it is the proxy for the preceding line.
func ReportedClient(l *distconf.Listener, list []byte, proxy netip.Addr) (client netip.Addr, final bool) {
	client = proxy
	for len(list) > 0 {
		comma := bytes.LastIndexByte(list, ',')
		client = forwardedAddress(string(bytes.Trim(list[comma+1:], " \t")))
		if l.ClientHeader != "" || !slices.ContainsFunc(l.ForwardedFrom, func(p netip.Prefix) bool { return p.Contains(client) }) {
			return client, true
		}
		list = list[:max(comma, 0)]
	}
	return client, false
}

// forwardedAddress parses an element of X-Forwarded-For. Some proxies add the port of the client. It drops a zone, which can be any text.
func forwardedAddress(text string) netip.Addr {
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return a.Unmap().WithZone("")
	}
	a, _ := netip.ParseAddrPort(text)
	return a.Addr().Unmap().WithZone("")
}
