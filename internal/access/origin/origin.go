// Package origin protects HTTP servers from the pages of other sites, which can send requests to any address that a browser reaches.
package origin

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
)

// Host returns the host of a Host header, in lower case, without the port, brackets and a dot at the end.
func Host(header string) string {
	name := header
	if h, _, err := net.SplitHostPort(header); err == nil {
		name = h
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(name, "[]"), "."))
}

// Own reports whether a name can only refer to this host: an address, localhost, or the name of the host, with or without its
// domain. Another site can make its own name resolve to an address of this host, but not these names.
func Own(name, host string) bool {
	if _, err := netip.ParseAddr(name); err == nil || name == "localhost" {
		return true
	}
	short, _, _ := strings.Cut(host, ".")
	return name != "" && (name == host || name == short)
}

// ProtectSocket rejects requests that pages of other sites send through a tunnel to a Unix socket. Programs may use any name without a
// dot, such as http://director: no site has such a name.
func ProtectSocket(next http.Handler) http.Handler {
	host, _ := os.Hostname()
	host = strings.ToLower(host)
	next = http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Prometheus may use any name, as at the page.
		if name := Host(r.Host); r.URL.Path != "/metrics" && strings.Contains(name, ".") && !Own(name, host) {
			http.Error(w, fmt.Sprintf("%q is not a name of this host: use http://localhost", name), http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}
