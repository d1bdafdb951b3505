//go:build kernel

package probe

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/dnat"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// pollOnce returns the error of a probe that a Poller has started, and whether the Prober had to complete it.
func pollOnce(t *testing.T, l *Poller, target healthcheck.Target) (resumed bool, err error) {
	t.Helper()
	p := &healthcheck.Polled{Target: target, Deadline: time.Now().Add(target.Check.Timeout)}
	if !l.Start(p) {
		t.Fatalf("%s %s: not started", target.Check.Kind, target.Place.To)
	}
	if ended := l.Wait(time.Now().Add(time.Minute)); len(ended) != 1 {
		t.Fatalf("%d probes have ended", len(ended))
	}
	if p.Resume == nil {
		return false, p.Err
	}
	ctx, cancel := context.WithDeadline(t.Context(), p.Deadline)
	defer cancel()
	_, err = p.Resume(ctx)
	return true, err
}

func TestPollerAtVIP(t *testing.T) {
	build(t)
	nat, err := dnat.Open(spec.DefaultCheckMark, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nat.Close() })
	poller := newCountingPoller(t, &Prober{NAT: opened{nat}}).Poller
	defer poller.Close()
	l := &layouts[0]
	target := func(family int, text string, port uint16) healthcheck.Target {
		via := ipvs.Destination{DestKey: ipvs.DestKey{Addr: l.rip[family]}, Forward: ipvs.DirectRoute, Weight: 1}
		return healthcheck.Target{Check: check(t, text), Place: spec.Place{To: netip.AddrPortFrom(l.vip[family], port), Via: via}}
	}
	const tcp = "{type: tcp, timeout: 5s}"
	for family := range 2 {
		if poller.Start(&healthcheck.Polled{Target: target(family, tcp, 80)}) {
			t.Fatal("started before the filters were installed")
		}
		if _, err := nat.Through(l.vip[family], l.rip[family]); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			check string
			port  uint16
			want  string
		}{
			{tcp, 80, "<nil>"},
			{tcp, 81, "connection refused"},
			{`{type: http, timeout: 5s, body: "for .?(10.0.0.100|fd00::100)"}`, 80, "<nil>"},
			{"{type: http, timeout: 5s, status: 204}", 80, "status 200, expected 204"},
		} {
			if resumed, err := pollOnce(t, poller, target(family, c.check, c.port)); resumed || fmt.Sprint(err) != c.want {
				t.Errorf("%s at %s: %v (by the Prober: %t), want %s", c.check, l.vip[family], err, resumed, c.want)
			}
		}
	}
	// Without the filters, the probe is refused at the real server's own address, which proves nothing about the VIP.
	if err := dnat.Remove(); err != nil {
		t.Fatal(err)
	}
	if resumed, err := pollOnce(t, poller, target(0, tcp, 80)); !resumed || err != nil {
		t.Errorf("after the filters were removed: %v (by the Prober: %t)", err, resumed)
	}
}
