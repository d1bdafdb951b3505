package realserver

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
)

// member is the configuration of a member of a pool, which does not know its VIPs yet.
func member(vips ...netip.Addr) *agentconf.Config {
	return &agentconf.Config{Device: agentconf.Loopback, CheckInterval: 5 * time.Second, OnStop: agentconf.Release, Learn: true, VIPs: vips}
}

// A restarted member still has its VIPs, and reports them before the directors have sent the configuration. Unwanted VIPs are removed once
// that is known.
func TestResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.start(t, three).kill()
		r := h.agent(t, member())
		if err := r.a.Resume(t.Context(), nil, false); err != nil {
			t.Fatal(err)
		}
		r.did()
		for _, vip := range []netip.Addr{vipA, vipB, vip6} {
			r.phase(vip, Silent, "")
		}
		r.run()
		r.ready(true)
		sleep(time.Hour)
		r.did()
		r.a.Set(member(vipB))
		r.did("del lo 2001:db8::100/128", "del lo 10.0.0.100/32")
		r.phase(vipB, Silent, "")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()

		// Nothing was left: there is nothing to go on with.
		r = h.agent(t, member())
		if err := r.a.Resume(t.Context(), nil, false); err != nil || len(r.a.VIPs()) > 0 {
			t.Errorf("%v, %v", r.a.VIPs(), err)
		}
	})
}

// The agent does not know yet that the host's director has a VIP on another interface, and must not remove its own VIP because of that.
func TestResumeOnDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.addressed()
		r := h.start(t, three)
		r.a.SetDirector(true)
		h.add("eth0", "10.0.0.100/32")
		sleep(time.Second)
		r.phase(vipA, Held, "")
		r.kill()

		r = h.agent(t, member())
		if err := r.a.Resume(t.Context(), nil, false); err != nil {
			t.Fatal(err)
		}
		r.phase(vipA, Held, "")
		r.phase(vipB, Silent, "")
		r.run()
		r.did()
		r.a.SetDirector(false) // it was somebody else
		r.did("del lo 10.0.0.100/32")
		r.phase(vipA, Answered, "is on eth0 as well")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
	})
}

// A VIP for which the host has started to answer in the meantime is not reported as ready.
func TestResumeIfHostAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.start(t, three).kill()
		h.stubborn = true
		r := h.agent(t, member())
		if err := r.a.Resume(t.Context(), nil, false); err != nil {
			t.Fatal(err)
		}
		for _, v := range r.a.Status().VIPs {
			if v.Phase != Answered || v.Bound {
				t.Errorf("%+v", v)
			}
		}
		r.did("del lo 10.0.0.100/32", "del lo 10.0.0.101/32", "del lo 2001:db8::100/128")
	})
}
