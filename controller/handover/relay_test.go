package handover

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/ipvs"
)

// openFence is a fence that accepts all calls.
type openFence struct{}

func (openFence) Hush(string, time.Duration) error  { return nil }
func (openFence) Relay(string, time.Duration) error { return nil }

// loop is a reconcile loop with one VIP, which calls during while it waits for the kernel.
type loop struct {
	during func()
	maxLen uint16
}

func (l *loop) Await(_ context.Context, f func()) { f(); l.during() }

func (l *loop) Facts() Facts {
	vip := owned.VIP{Prefix: netip.MustParsePrefix("192.0.2.10/32"), Interface: "eth0"}
	return Facts{Groups: []string{"default"}, VIPs: []VIP{{VIP: vip, Group: "default", Index: 3}},
		Daemon: ipvs.Daemon{Role: ipvs.Master, MaxLen: l.maxLen}}
}

// A director that stops at the moment when a relay ends still removes the VIP from the loopback interface: the fence ends with the process, and the
// kernel would answer for the VIP until its lifetime ends, although another director holds it.
func TestStopWhileARelayEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		k, l := kerneltest.New("lo", "eth0"), &loop{during: func() {}}
		h := New(Options{Sync: true, Kernel: k, Fence: openFence{}, Loop: l, Log: slog.New(slog.DiscardHandler)})
		defer h.Stop()
		held, err := h.Relay(ctx, "default", 0)
		if err != nil || len(held) != 1 {
			t.Fatalf("relays %v, %v", held, err)
		}
		h.HandOff("default", 0, held)
		<-h.Step.C
		h.Continue(ctx)
		<-h.Step.C
		l.during = stop
		if !h.Continue(ctx) || h.Telling() {
			t.Error("the relay has not ended")
		}
		if got := k.IP(); got != "" {
			t.Errorf("addresses %q", got)
		}
	})
}

type fetchingSuccessor struct{}

func (fetchingSuccessor) Fetched() bool { return true }

// A long message has the ends of several connections, so the master daemon runs until the kernel has sent it.
func TestLongMessageIsNotDiscarded(t *testing.T) {
	for maxLen, want := range map[uint16]string{64: "backup", 1400: "master and backup"} {
		synctest.Test(t, func(t *testing.T) {
			h := New(Options{Sync: true, Kernel: kerneltest.New("lo", "eth0"), Loop: &loop{maxLen: maxLen}, Successor: fetchingSuccessor{},
				Log: slog.New(slog.DiscardHandler)})
			defer h.Stop()
			h.Overlap("default")
			h.HandOff("default", 0, nil)
			<-h.Step.C
			h.Continue(t.Context())
			if _, wanted := h.Daemons(); Roles(wanted) != want {
				t.Errorf("with %d bytes: %s, want %s", maxLen, Roles(wanted), want)
			}
		})
	}
}
