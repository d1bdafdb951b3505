package realserver

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/drover-lb/drover/realserver/arpproof"
)

// disturbedHost calls the next function of during around each test.
type disturbedHost struct {
	*host
	during []disturbance
}

type disturbance func(h *host, test func())

func (d *disturbedHost) Prove(ctx context.Context, ifi arpproof.Interface, addrs []netip.Addr) (verdicts []arpproof.Verdict) {
	if len(d.during) == 0 {
		return d.host.Prove(ctx, ifi, addrs)
	}
	d.during[0](d.host, func() { verdicts = d.host.Prove(ctx, ifi, addrs) })
	d.during = d.during[1:]
	return verdicts
}

// The answers of the host's director do not count against the real server. Other answers do.
func TestDirectorActsDuringTest(t *testing.T) {
	takes := func(h *host, test func()) { h.add("eth0", "10.0.0.100/32"); test() }
	flaps := func(h *host, test func()) { takes(h, test); h.del("eth0", "10.0.0.100/32") }
	proxies := func(h *host, test func()) { h.stubborn = true; test() }
	fails := func(h *host, test func()) { h.cannot = "too busy"; test() }
	unreadable := func(h *host, test func()) { h.fail["snapshot"] = errNo; proxies(h, test) }
	for name, c := range map[string]struct {
		during []disturbance
		want   Phase
	}{
		"takes the VIP":             {[]disturbance{takes}, Held},
		"takes and loses it":        {[]disturbance{flaps}, Silent},
		"takes it again":            {[]disturbance{flaps, takes}, Held},
		"another cause":             {[]disturbance{proxies}, Answered},
		"the next test fails":       {[]disturbance{proxies, fails}, Answered},
		"the addresses are unknown": {[]disturbance{unreadable}, Answered},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startBesideDirector(t, c.during...)
				did, reason := []string{"set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.100"}, ""
				if c.want == Answered {
					did, reason = append(did, "del lo 10.0.0.100/32"), "answered a test request"
				}
				r.phase(vipA, c.want, reason)
				r.did(did...)
			})
		})
	}
}

// While its director has the VIP, a host may answer for it, so the server does not wait for its next attempt.
func TestDirectorTakesRemovedVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startBesideDirector(t, func(h *host, test func()) { h.stubborn = true; test() })
		r.h.add("eth0", "10.0.0.100/32")
		sleep(settleGap)
		r.phase(vipA, Held, "")
		r.h.del("eth0", "10.0.0.100/32")
		sleep(settleGap)
		r.phase(vipA, Answered, "answered a test request")
	})
}

func startBesideDirector(t *testing.T, during ...disturbance) *running {
	t.Helper()
	h := newHost(t)
	h.addressed()
	r := h.agent(t, config(t, "vips: [10.0.0.100]\n"))
	r.a.opts.Prover = &disturbedHost{h, during}
	r.a.SetDirector(true)
	r.run()
	t.Cleanup(func() { _ = r.stop() }) // fails if the addresses cannot be read
	return r
}
