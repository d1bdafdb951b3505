package proxymodel

import (
	"cmp"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// WrittenTimeout is the timeout of one place in the source. By is nil if the place has a default.
type WrittenTimeout struct {
	Duration time.Duration
	By       *Statement
}

// LongestTimeout returns the timeout for several places that share one in a distributor, or 0 if none is written. If they differ, it
// reports the written ones. places describes them.
func LongestTimeout(list []WrittenTimeout, places string) (longest time.Duration) {
	written, uniform := time.Duration(0), true
	for _, x := range list {
		longest, uniform = max(longest, x.Duration), uniform && x.Duration == list[0].Duration
		if x.By != nil {
			written = max(written, x.Duration)
		}
	}
	if written == 0 {
		return 0
	}
	why := places + " have the same timeout, which is " + FormatDuration(longest)
	for _, x := range list {
		if x.Duration != written {
			x.By.Approximate(why)
		} else if !uniform {
			x.By.Differs(why)
		}
	}
	return longest
}

// SetListenerTimeouts sets the timeouts that only exist for all listeners together, from the timeouts of each HTTP server.
func (s *Site) SetListenerTimeouts(request, keepAlive []WrittenTimeout) {
	awaitsHello := func(l *Listener) bool { return l.Protocol == TLS || l.Protocol == TCP && l.Certificates != nil }
	if slices.ContainsFunc(s.Listeners, awaitsHello) {
		request = append(request, WrittenTimeout{Duration: distconf.DefaultTimeouts.Request})
	}
	t := &s.Globals.Timeouts
	t.Request, t.KeepAlive = LongestTimeout(request, "all listeners"), LongestTimeout(keepAlive, "all listeners")
}

// ShareTunnelTimeout moves the tunnel timeout of most routes to the top of the file. Each route keeps its effective value.
func (s *Site) ShareTunnelTimeout() {
	counts, routes, shared := map[time.Duration]int{}, 0, time.Duration(0)
	for _, l := range s.Listeners {
		for _, r := range slices.Concat(l.Rules, l.Plain) {
			if r.Pool != "" {
				counts[r.Timeouts.Tunnel]++
				routes++
			}
		}
	}
	for d, n := range counts {
		if n > routes/2 {
			shared = d
		}
	}
	if shared == 0 {
		return
	}
	override := func(a *Action) {
		if a.Timeouts.Tunnel == shared {
			a.Timeouts.Tunnel = 0
		} else if a.Pool != "" {
			a.Timeouts.Tunnel = cmp.Or(a.Timeouts.Tunnel, distconf.DefaultTimeouts.Tunnel)
		}
	}
	s.Globals.Timeouts.Tunnel = shared
	for _, l := range s.Listeners {
		l.Rules, l.Plain = l.Rules.Map(override), l.Plain.Map(override)
	}
}
