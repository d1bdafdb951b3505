package director

import (
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/connrecovery"
)

// Each conflicting claim is followed by an announcement, and two hosts that keep claiming an address do not flood the network.
func TestReannounce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
		var mu sync.Mutex // guards what follows: timers announce, too
		begin := time.Now()
		var announced []string
		d := reannouncer{vips: make(map[netip.Addr]*announcement), announce: func(list ...netip.Addr) {
			mu.Lock()
			defer mu.Unlock()
			for _, x := range list {
				announced = append(announced, x.String()[8:]+"@"+time.Since(begin).String())
			}
		}}
		want := func(what string, list ...string) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(announced, list) {
				t.Errorf("%s: announced %q, want %q", what, announced, list)
			}
			announced, begin = nil, time.Now()
		}
		d.reannounce(a, b)
		d.reannounce(a)
		want("immediately, each address", "1@0s", "2@0s")
		time.Sleep(time.Minute)
		want("after the second claim", "1@1s")

		// Another Drover that reannounces the VIP as well.
		for range 600 {
			d.reannounce(a)
			time.Sleep(100 * time.Millisecond)
		}
		want("a conflict of one minute", "1@0s", "1@1s", "1@3s", "1@7s", "1@15s", "1@25s", "1@35s", "1@45s", "1@55s")
		time.Sleep(time.Minute)
		mu.Lock()
		announced, begin = nil, time.Now()
		mu.Unlock()
		d.reannounce(a)
		want("after a quiet period", "1@0s")
	})
}

// slowFence takes a moment to suppress resets.
type slowFence struct {
	connrecovery.Table
	steps chan string
}

func (f slowFence) SuppressResets(group string) {
	time.Sleep(time.Millisecond)
	f.steps <- "suppress " + group
}

func TestResetsAreSuppressedBeforeAVIPIsReclaimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := connrecovery.New(connrecovery.Options{Sync: true, Directors: func() map[string]gossip.Director { return nil }})
		r.SetRole("blue", true, 1)
		fence := slowFence{steps: make(chan string)}
		reclaiming(r, fence, func(...netip.Addr) { fence.steps <- "announce" })(netip.MustParseAddr("192.0.2.1"))
		if first, second := <-fence.steps, <-fence.steps; first != "suppress blue" || second != "announce" {
			t.Errorf("%s, then %s", first, second)
		}
	})
}
