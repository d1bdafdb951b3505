package controller

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/ipvs"
)

// Others get one listing of a large table per minute, and none that the controller is about to correct.
func TestVerifiedListings(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		var listings atomic.Int64
		w.start(manyServices("10.0.0.1"))
		go func(offered <-chan []ipvs.ServiceEntry) {
			for {
				select {
				case <-w.t.Context().Done():
					return
				case listing := <-offered:
					listings.Add(1)
					if len(listing) != 11 || len(listing[0].Destinations) != len(listing[1].Destinations) {
						t.Errorf("got an incomplete table with %d services", len(listing))
					}
				}
			}
		}(w.c.Listings())
		time.Sleep(w.interval + time.Millisecond)
		before := listings.Load()
		time.Sleep(3 * listEvery)
		if n := listings.Load() - before; n != 3 {
			t.Errorf("%d listings in three minutes", n)
		}
		k.Hand(ipvs.DelDest(webKey, ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.1"), Port: 80}))
		time.Sleep(2 * w.interval)
		if n := listings.Load() - before; n != 4 {
			t.Errorf("%d listings after a repair, want 4", n)
		}
	})
}
