package nginx

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// timeouts translates the timeouts at the top of the file.
func (t *translator) timeouts(http *scope) {
	places := func(name string, byDefault time.Duration) (out []proxymodel.WrittenTimeout) {
		for _, server := range http.own("server") {
			if own(server.block, name) == nil {
				out = append(out, http.last(name).timeoutOr(byDefault))
			}
			for _, d := range descendants(server.block, name) {
				out = append(out, d.timeoutOr(byDefault))
			}
		}
		return out
	}
	defaults := &distconf.DefaultTimeouts
	t.site.SetListenerTimeouts(places("client_header_timeout", defaults.Request), places("keepalive_timeout", defaults.KeepAlive))
	t.site.Globals.Timeouts.Client = clientTimeout(http)
}

// clientTimeout returns timeouts: client for a scope, or 0 for the default.
func clientTimeout(s *scope) time.Duration {
	upload, download := s.last("client_body_timeout").timeoutOr(time.Minute), s.last("send_timeout").timeoutOr(time.Minute)
	return proxymodel.LongestTimeout([]proxymodel.WrittenTimeout{upload, download}, "uploads and downloads")
}

// routeTimeouts returns the timeouts of a leaf, other than those at the top of the file.
func (l *leaf) routeTimeouts(to target) proxymodel.RouteTimeouts {
	out := proxymodel.RouteTimeouts{Tunnel: l.take(to.prefix + "read_timeout").timeout()}
	if own := clientTimeout(l.scope); own != clientTimeout(l.top) {
		out.Client = own
	}
	return out
}

func (d *directive) timeoutOr(byDefault time.Duration) proxymodel.WrittenTimeout {
	if d == nil {
		return proxymodel.WrittenTimeout{Duration: byDefault}
	}
	if len(d.args) > 1 {
		d.st.Differs("responses have no Keep-Alive field")
	}
	return proxymodel.WrittenTimeout{Duration: d.timeout(), By: d.st}
}

// timeout returns the argument of a directive as a timeout of a distributor, or 0 for its default.
func (d *directive) timeout() time.Duration { return d.timeoutUpTo(proxymodel.MaxTimeout) }

func (d *directive) timeoutUpTo(longest time.Duration) time.Duration {
	if d == nil {
		return 0
	}
	n, err := parseDuration(d.arg(0))
	if err != nil {
		d.st.Omit(err.Error() + "; the distributor's default applies")
		return 0
	}
	return proxymodel.Timeout(max(n, time.Millisecond), longest, d.st) // nginx does not wait at all with 0
}

const day = 24 * time.Hour

var (
	timeUnits = map[string]time.Duration{
		"ms": time.Millisecond, "": time.Second, "s": time.Second, "m": time.Minute, "h": time.Hour,
		"d": day, "w": 7 * day, "M": 30 * day, "y": 365 * day,
	}
	timePart = regexp.MustCompile(`^(\d{1,12})(ms|[smhdwMy]?) *`)
)

// parseDuration reads a time such as 1m30s. The default unit is a second, and the result is at most 100 years.
func parseDuration(s string) (total time.Duration, err error) {
	const longest = 100 * 365 * day
	for rest := s; rest != "" || s == ""; {
		m := timePart.FindStringSubmatch(rest)
		if m == nil {
			return 0, fmt.Errorf("%q is not a duration, such as 60s", s)
		}
		n, _ := strconv.ParseInt(m[1], 10, 64)
		unit := timeUnits[m[2]]
		total = min(total+min(time.Duration(n), longest/unit)*unit, longest)
		rest = rest[len(m[0]):]
	}
	return total, nil
}
