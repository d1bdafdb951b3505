package director

import (
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/host/boottime"
)

// lifetimes records the lifetimes of addresses.
type lifetimes struct {
	controller.Kernel
	got []time.Duration
}

func (k *lifetimes) SetAddress(_ context.Context, _ int, _ netip.Prefix, lifetime time.Duration) error {
	k.got = append(k.got, lifetime)
	return nil
}

func (k *lifetimes) Renew(_ context.Context, _ []kernel.Held, lifetime time.Duration) []error {
	k.got = append(k.got, lifetime)
	return nil
}

// The kernel does not remove a VIP before its lease ends, and never removes a permanent address.
func TestAddressLifetimeCoversLease(t *testing.T) {
	for _, test := range []struct{ left, lifetime, want time.Duration }{
		{0, 4 * time.Second, 4 * time.Second},
		{280 * time.Millisecond, 4 * time.Second, 4 * time.Second},
		{8 * time.Second, 4 * time.Second, 9 * time.Second},
		{7600 * time.Millisecond, 4 * time.Second, 9 * time.Second},
		{8 * time.Second, time.Minute, time.Minute},
		{8 * time.Second, kernel.Forever, kernel.Forever},
	} {
		inner := &lifetimes{}
		k := leasedKernel{inner, func() time.Duration { return test.left }}
		if err := k.SetAddress(t.Context(), 1, netip.Prefix{}, test.lifetime); err != nil {
			t.Fatal(err)
		}
		k.Renew(t.Context(), nil, test.lifetime)
		if inner.got[0] != test.want || inner.got[1] != test.want {
			t.Errorf("leased for %v, lifetime %v: %v, want %v", test.left, test.lifetime, inner.got, test.want)
		}
	}
}

// A lease grows after a stall, and the next stall may begin before the next regular renewal of the VIPs.
func TestAddressLifetimeFollowsGrowingLease(t *testing.T) {
	simulate(t, func(w *world) {
		var stalled atomic.Int64
		now := boottime.Now
		boottime.Now = func() time.Duration { return now() + time.Duration(stalled.Load()) }
		w.found([]string{"d1", "w1", "w2"}, "groups: [green], lease: 2s,", "green")
		stalled.Add(int64(4 * time.Second))
		var left time.Duration
		w.until(10*time.Second, "the lease grows", func() bool {
			synctest.Wait()
			left = leaseLeft(w.director("d1").Election, []string{"green"})
			return left > 7*time.Second
		})
		addresses, err := w.host("d1").kernel.Addresses(context.Background())
		if err != nil || len(addresses) != 1 || addresses[0].Lifetime < left-time.Second {
			w.t.Errorf("the lease lasts for %v, but the addresses are %+v (%v)", left, addresses, err)
		}
	})
}

func TestLeaseChanged(t *testing.T) {
	var events eventRecorder
	d := &electionEvents{o: &clusterconf.Options{Lease: clusterconf.DefaultLease}, events: events.event}
	d.leaseChanged(election.Event{Lease: 2800 * time.Millisecond, Base: time.Second, Why: "this node was not scheduled for 1s, 0s ago"})
	d.leaseChanged(election.Event{Lease: d.o.Lease})
	list := events.list
	if len(list) != 2 || !strings.Contains(list[0].Text, "extended to 2.8s instead of 1s") ||
		!strings.Contains(list[0].Text, "not scheduled for 1s") || !strings.Contains(list[1].Text, "back at the configured") {
		t.Errorf("%+v", list)
	}
}
