package loss

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Certificates returns the routed hosts that have a certificate in old and none in next, by the name of their listener in old. names
// returns the names in the certificates of a listener, which only a distributor can read.
func Certificates(old, next *distconf.File, names func(*distconf.Listener) []string) map[string][]string {
	out := make(map[string][]string)
	for i := range old.Listeners {
		was := &old.Listeners[i]
		j := slices.IndexFunc(next.Listeners, func(l distconf.Listener) bool {
			return l.Address.Port() == was.Address.Port() && overlap(l.Address.Addr(), was.Address.Addr())
		})
		if j < 0 { // the listener itself is lost
			continue
		}
		had, has := names(was), names(&next.Listeners[j])
		if len(has) == 0 { // it may pass TLS on to its real servers
			continue
		}
		before, _ := routedHosts(old, i)
		after, anyHost := routedHosts(next, j)
		for _, host := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(had, before)))) {
			if covers(had, host) && !covers(has, host) && (covers(after, host) || anyHost && !covers(before, host)) {
				out[was.Name] = append(out[was.Name], host)
			}
		}
	}
	return out
}

// routedHosts returns the hosts that the routes of a listener name, and whether one of them sends any host to a pool.
func routedHosts(f *distconf.File, listener int) (hosts []string, anyHost bool) {
	for i := range f.Routes {
		if r := &f.Routes[i]; f.Fits(r, listener) {
			anyHost = anyHost || r.Pool >= 0 && len(r.Hosts)+len(r.ServerNames) == 0
			for _, h := range slices.Concat(r.Hosts, r.ServerNames) {
				hosts = append(hosts, h.String())
			}
		}
	}
	return hosts, anyHost
}

// covers reports whether names has a host, or the wildcard for it.
func covers(names []string, host string) bool {
	_, parent, _ := strings.Cut(host, ".")
	return slices.Contains(names, host) || slices.Contains(names, "*."+parent)
}
