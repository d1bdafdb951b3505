package director

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestFlagsProblem(t *testing.T) {
	for flags, want := range map[uint32]string{
		0:                                   "interface eth0 is switched off",
		unix.IFF_LOWER_UP:                   "interface eth0 is switched off",
		unix.IFF_UP:                         "interface eth0 has no carrier",
		unix.IFF_UP | unix.IFF_RUNNING:      "interface eth0 has no carrier",
		unix.IFF_UP | unix.IFF_LOWER_UP:     "",
		^uint32(0):                          "",
		^uint32(unix.IFF_UP):                "interface eth0 is switched off",
		^uint32(0) ^ unix.IFF_LOWER_UP:      "interface eth0 has no carrier",
		unix.IFF_BROADCAST | unix.IFF_NOARP: "interface eth0 is switched off",
	} {
		if got := flagsProblem("eth0", flags); got != want {
			t.Errorf("flags %#x: %q, want %q", flags, got, want)
		}
	}
}

// This uses the interfaces of the machine, which needs no privileges.
func TestWatchInterfaces(t *testing.T) {
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		t.Skipf("no loopback interface: %v", err)
	}
	loopback := ""
	if lo.Flags&net.FlagUp == 0 {
		loopback = "interface lo is switched off"
	}
	type verdict struct{ iface, why string }
	var mu sync.Mutex
	names := []string{"lo", "drover-no1"}
	verdicts := make(chan verdict, 100)
	again := make(chan struct{}, 1)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		watchInterfaces(ctx, slog.New(slog.DiscardHandler), func() []string {
			mu.Lock()
			defer mu.Unlock()
			return names
		}, again, func(iface, why string) { verdicts <- verdict{iface, why} })
	}()
	expect := func(want verdict) {
		t.Helper()
		select {
		case got := <-verdicts:
			if got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		case <-time.After(10 * time.Second):
			t.Fatalf("no report for %q", want)
		}
	}
	expect(verdict{"lo", loopback})
	expect(verdict{"drover-no1", "interface drover-no1 does not exist"})
	mu.Lock()
	names = []string{"lo", "drover-no1", "drover-no2"}
	mu.Unlock()
	again <- struct{}{}
	expect(verdict{"drover-no2", "interface drover-no2 does not exist"}) // the others are not reported again
	cancel()
	select {
	case <-ended:
	case <-time.After(10 * time.Second):
		t.Fatal("watchInterfaces does not return")
	}
	if len(verdicts) != 0 {
		t.Errorf("reported again: %q", <-verdicts)
	}
}

// An interface is not reported as missing because its notification is late or lost.
func TestInterfaceWithoutNotification(t *testing.T) {
	if _, err := net.InterfaceByName("lo"); err != nil {
		t.Skipf("no loopback interface: %v", err)
	}
	w := interfaces{names: func() []string { return []string{"lo"} }, known: make(map[string]string), changed: func(_, why string) {
		if why == "interface lo does not exist" {
			t.Error(why)
		}
	}}
	w.report()
}
