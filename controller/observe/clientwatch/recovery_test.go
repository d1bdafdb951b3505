package clientwatch

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/controller/observe/handshake"
)

func TestRecentlyServed(t *testing.T) {
	now, at := time.Now(), netip.MustParseAddrPort("10.0.0.100:80")
	outcome := func(stage handshake.Stage, ok bool, age time.Duration) entry {
		return entry{stage: stage, ok: ok, decided: now.Add(-age)}
	}
	connected, unanswered := outcome(handshake.Connect, true, 0), outcome(handshake.Reply, false, time.Second)
	local := connected
	local.local = true
	for name, c := range map[string]struct {
		history        []entry
		served, remote bool
	}{
		"no client":             {},
		"a handshake":           {[]entry{connected}, true, true},
		"an old one":            {[]entry{outcome(handshake.Connect, true, time.Minute)}, false, false},
		"a failed one":          {[]entry{outcome(handshake.Connect, false, 0)}, false, false},
		"a local client":        {[]entry{local}, true, false},
		"no replies":            {[]entry{connected, unanswered, connected}, false, false},
		"a reply after failure": {[]entry{unanswered, outcome(handshake.Reply, true, 0)}, true, true},
	} {
		l := newLedger()
		l.endpoints[at] = &endpoint{addr: at}
		for i := range c.history {
			l.endpoints[at].recency.add(&c.history[i])
		}
		r := Recovery{Served: l.recentlyServed(map[netip.Addr]bool{at.Addr(): true}, now)}
		if r.HasServed(at.Addr(), "", false) != c.served || r.HasServed(at.Addr(), "", true) != c.remote {
			t.Errorf("%s: got %+v", name, r.Served)
		}
		if other := l.recentlyServed(nil, now); len(other) > 0 {
			t.Errorf("%s: without an incident, got %+v", name, other)
		}
	}
}

func TestEchoesAsEvidence(t *testing.T) {
	at := netip.MustParseAddrPort("10.0.0.100:80")
	result := func(kind echo.Kind, state echo.State, mirrored bool) echo.Result {
		return echo.Result{Target: echo.Target{Kind: kind, VIP: at}, State: state, Mirrored: mirrored}
	}
	arrives, lostAtOtherPort := result(echo.ToVIP, echo.OK, false), result(echo.ToVIP, echo.Lost, false)
	lostAtOtherPort.VIP = netip.AddrPortFrom(at.Addr(), 443)
	for name, c := range map[string]struct {
		results             []echo.Result
		reachable, replying bool
	}{
		"after a restart":      {[]echo.Result{result(echo.ToVIP, echo.Unverified, false)}, false, false},
		"returns":              {[]echo.Result{arrives}, true, true},
		"only at a standby":    {[]echo.Result{result(echo.ToVIP, echo.OK, true)}, false, false},
		"lost at a standby":    {[]echo.Result{arrives, result(echo.ToVIP, echo.Lost, true)}, false, true},
		"anycast, one is lost": {[]echo.Result{arrives, result(echo.ToVIP, echo.Lost, false)}, true, true},
		"another port is lost": {[]echo.Result{arrives, lostAtOtherPort}, false, true},
		"replies never return": {[]echo.Result{arrives, result(echo.FromVIP, echo.Unverified, false)}, true, false},
		"replies return":       {[]echo.Result{result(echo.FromVIP, echo.OK, false)}, false, true},
	} {
		if r := recoveryOf(nil, c.results); r.Reachable[at.Addr()] != c.reachable || r.Replying[at.Addr()] != c.replying {
			t.Errorf("%s: got %+v", name, r)
		}
	}
}
