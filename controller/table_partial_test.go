package controller

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/ipvs"
)

// manyServices returns a file with a large table, whose services have the ports from 80 on. first is the first server of the first one.
func manyServices(first string) string {
	var text strings.Builder
	text.WriteString("director: {interface: eth0}\nvips: [192.0.2.10]\nservices:\n")
	for i := range 11 {
		fmt.Fprintf(&text, "- {address: 192.0.2.10, port: %d, real_servers: [%s", 80+i, first)
		for j := range largeTable / 10 {
			fmt.Fprintf(&text, ", 10.0.1.%d", j+1)
		}
		text.WriteString("]}\n")
		first = "10.0.0.1"
	}
	return text.String()
}

// startPartial starts a director, and waits until it has verified the table, after which it can read single services.
func startPartial(w *world, text string) {
	w.start(text)
	time.Sleep(w.interval + time.Millisecond)
	w.status()
}

func TestChangeOfLargeTableReadsOnlyItsServices(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		text := manyServices("10.0.0.1")
		startPartial(w, text)
		// Another program has deleted the server that is about to be edited.
		k.Hand(ipvs.DelDest(webKey, ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.1"), Port: 80}))
		for _, text := range []string{
			manyServices("{address: 10.0.0.1, weight: 5}"),
			manyServices("{address: 10.0.0.1, weight: 5}"), // a replicated change arrives twice
			strings.Replace(text, "port: 85", "port: 79", 1),
			text,
		} {
			before := k.Lists()
			w.reload(text)
			if st := w.status(); !st.Healthy || k.Lists() != before {
				t.Errorf("%d listings, status %+v, errors %v", k.Lists()-before, st.Reconcile, st.Errors)
			}
			w.wantTable(text)
		}
	})
}

// slowListing is a kernel that takes a second to list its table.
type slowListing struct{ *kerneltest.Kernel }

func (k slowListing) Services(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	select {
	case <-time.After(time.Second):
		return k.Kernel.Services(ctx)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// changingHealth reports changes of the checks on request.
type changingHealth struct {
	noHealth
	changed chan struct{}
}

func (h changingHealth) Changed() <-chan struct{} { return h.changed }

// startSlow starts a director with a slow listing, and returns during the one that will find a manual edit.
func startSlow(w *world, k *kerneltest.Kernel, h Health, text string) {
	w.more = append(w.more, func(o *Options) { o.Kernel, o.Health = slowListing{k}, h })
	startPartial(w, text)
	other := webKey
	other.Port = 85
	k.Hand(ipvs.SetDest(other, dest(ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.1"), Port: 85}, 9)))
	time.Sleep(time.Until(w.status().Reconcile.Last.Add(w.interval + time.Millisecond)))
}

func TestChangeInterruptsListing(t *testing.T) {
	text := manyServices("10.0.0.1")
	for name, change := range map[string]func(*world, changingHealth){
		"a new file":     func(w *world, _ changingHealth) { w.reload(text) },
		"a check result": func(w *world, h changingHealth) { h.changed <- struct{}{}; w.status() },
	} {
		t.Run(name, func(t *testing.T) {
			fake(t, func(w *world, k *kerneltest.Kernel) {
				h := changingHealth{changed: make(chan struct{})}
				startSlow(w, k, h, text)
				begin := time.Now()
				if change(w, h); time.Since(begin) > 0 {
					t.Errorf("the change has waited for %s", time.Since(begin))
				}
				time.Sleep(w.interval/2 + time.Second + time.Millisecond)
				w.wantTable(text)
			})
		})
	}
}

func TestReloadDuringListingRepairsDespiteLongInterval(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		text := strings.Replace(manyServices("10.0.0.1"), "eth0", "eth0, reconcile_interval: 1h", 1)
		w.interval = time.Hour
		startSlow(w, k, noHealth{}, text)
		w.reload(text)
		time.Sleep(maxRelistDelay + time.Second + time.Millisecond)
		w.wantTable(text)
	})
}

func TestInterruptionsDoNotPreventRepair(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		startSlow(w, k, noHealth{}, manyServices("10.0.0.1"))
		var text string
		for i, end := 0, time.Now().Add(w.interval+2*time.Second); time.Now().Before(end); i++ {
			text = manyServices(fmt.Sprintf("{address: 10.0.0.1, weight: %d}", 2+i))
			w.reload(text)
			time.Sleep(700 * time.Millisecond)
		}
		w.wantTable(text)
	})
}

func TestDrainInLargeTableCountsConnections(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		startPartial(w, manyServices("10.0.0.1"))
		server := ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.1"), Port: 80}
		k.SetCounts(webKey, server, ipvs.Counts{Active: 3})
		w.reload(manyServices("{address: 10.0.0.1, drain: true}"))
		time.Sleep(3 * drainIntervalLarge)
		if d := w.status().Drains; len(d) != 1 || d[0].State != "draining" || d[0].Active != 3 {
			t.Errorf("with connections: %+v", d)
		}
		k.SetCounts(webKey, server, ipvs.Counts{})
		time.Sleep(3 * drainIntervalLarge)
		if d := w.status().Drains; len(d) != 1 || d[0].State != "drained" {
			t.Errorf("without connections: %+v", d)
		}
	})
}

func TestManualEditIsCorrectedDespitePartialReads(t *testing.T) {
	other := webKey
	other.Port = 85
	manual := dest(ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.1"), Port: 85}, 9)
	t.Run("constant changes", func(t *testing.T) {
		fake(t, func(w *world, k *kerneltest.Kernel) {
			text := manyServices("10.0.0.1")
			startPartial(w, text)
			k.Hand(ipvs.SetDest(other, manual))
			for i := range 6 {
				text = manyServices(fmt.Sprintf("{address: 10.0.0.1, weight: %d}", 2+i))
				w.reload(text)
				time.Sleep(w.interval / 2)
			}
			w.wantTable(text)
		})
	})
	t.Run("unchanged file", func(t *testing.T) {
		fake(t, func(w *world, k *kerneltest.Kernel) {
			text := manyServices("10.0.0.1")
			startPartial(w, text)
			k.Hand(ipvs.SetDest(other, manual))
			w.reload(text)
			w.wantTable(text)
		})
	})
}

// countedReads is a kernel that counts the services that are read one by one.
type countedReads struct {
	*kerneltest.Kernel
	reads *atomic.Int32
}

func (k countedReads) ServicesByKey(ctx context.Context, keys []ipvs.Key) ([]ipvs.ServiceEntry, error) {
	k.reads.Add(int32(len(keys)))
	return k.Kernel.ServicesByKey(ctx, keys)
}

// failingServers reports that the first real servers of one service are down.
type failingServers struct {
	changingHealth
	view *atomic.Pointer[health.View]
}

func (h failingServers) View() health.View { return *h.view.Load() }

func (h failingServers) set(servers []netip.Addr, down int) {
	verdicts := make(map[ipvs.DestKey]health.Verdict)
	for i, addr := range servers {
		v := health.Verdict{State: health.Up, Weight: 1}
		if i < down {
			v.State = health.Down
		}
		verdicts[ipvs.DestKey{Addr: addr, Port: 80}] = v
	}
	h.view.Store(&health.View{webKey: {Servers: verdicts}})
}

func TestMassFailureReadsItsServiceRarely(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		servers := []netip.Addr{netip.MustParseAddr("10.0.0.1")}
		for len(servers) < largeTable {
			servers = append(servers, servers[len(servers)-1].Next())
		}
		file := func(list []netip.Addr) string {
			return "director: {interface: eth0}\nvips: [192.0.2.10]\nservices:\n- {address: 192.0.2.10, port: 80, checks: {type: tcp}, " +
				"real_servers: " + strings.ReplaceAll(fmt.Sprint(list), " ", ", ") + "}\n"
		}
		counted := countedReads{k, new(atomic.Int32)}
		h := failingServers{changingHealth{changed: make(chan struct{})}, new(atomic.Pointer[health.View])}
		h.set(servers, 0)
		w.more = append(w.more, func(o *Options) { o.Kernel, o.Health = counted, h })
		startPartial(w, file(servers))
		lists, reads := k.Lists(), counted.reads.Load()
		for down := 1; down <= 10; down++ {
			h.set(servers, down)
			h.changed <- struct{}{}
			time.Sleep(rereadAfter / 5)
		}
		lists, reads = k.Lists()-lists, counted.reads.Load()-reads
		if lists != 0 || reads != 2 {
			t.Errorf("%d listings, and %d reads of the service; want 0 and 2", lists, reads)
		}
		w.wantTable(file(servers[10:]))
	})
}
