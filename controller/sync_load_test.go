package controller

import (
	"testing"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/ipvs"
)

func TestSyncLoad(t *testing.T) {
	for want, rates := range map[string][]float64{
		".BBB":     {51, 51, 51, 51},
		".....":    {0, 5000, 0, 0, 0},
		"......":   {40, 40, 40, 40, 40, 40},
		"..BBBBB":  {120, 0, 120, 0, 120, 0, 120},
		".BBBBBB.": {60, 60, 30, 1, 1, 1, 1, 1},
	} {
		var l syncLoad
		got := ""
		for _, rate := range rates {
			l.step(rate)
			got += map[bool]string{false: ".", true: "B"}[l.busy]
		}
		if got != want {
			t.Errorf("%v: %s, want %s", rates, got, want)
		}
	}
}

// A busy DNS service with one_packet must not delay the messages of a quiet one.
func TestUnsyncedShare(t *testing.T) {
	services := make([]ipvs.ServiceEntry, 2)
	services[0].Flags, services[0].Stats.CPS, services[1].Stats.CPS = ipvs.OnePacket, 990, 10
	if got := summarizeCounts(services, 0).Unsynced; got != 0.99 {
		t.Errorf("got %v", got)
	}
}

// A director that stops must also serve a late list if its messages are long by configuration.
func TestConfiguredLengthCountsAsBusy(t *testing.T) {
	for maxLen, want := range map[uint16]bool{0: false, DefaultSyncMaxLen: false, busySyncMaxLen: true} {
		fake(t, func(w *world, _ *kerneltest.Kernel) {
			w.start(one, synced, func(o *Options) { o.Sync.MaxLen = maxLen })
			if got := w.c.SummarizeConnections().Busy; got != want {
				t.Errorf("max_len %d: busy %t", maxLen, got)
			}
		})
	}
}
