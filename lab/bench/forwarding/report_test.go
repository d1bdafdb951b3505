package main

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/host/checksum"
)

func TestReport(t *testing.T) {
	good := func(instructions int) result {
		return result{traffic: "uploads", instructions: instructions, sent: 10, arrived: 10, frames: 2}
	}
	for want, change := range map[string]func(*result){
		"<nil>":               func(r *result) { r.instructions = 514 },
		"misses the target":   func(r *result) { r.instructions = 516 },
		"are impossible":      func(r *result) { r.instructions = -1 },
		"9 of 10 packets":     func(r *result) { r.arrived = 9 },
		"1 of them at":        func(r *result) { r.moved = 1 },
		"has not merged":      func(r *result) { r.frames = 10 },
		"it was not measured": func(r *result) { r.traffic = "other" },
	} {
		last := good(500)
		change(&last)
		all := make(results)
		all.read(fmt.Sprintf("noise\nRESULT keepalived %s\nRESULT drover %s\nRESULT shortcut %s\n", good(1000), good(1200), last))
		err := all.report(io.Discard, []row{{traffic: "uploads", targets: [2]float64{1.2, 0.5}}})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestOnlyForwardedFramesArrive(t *testing.T) {
	for name, tc := range map[string]struct {
		damage func([]byte)
		want   bool
	}{
		"forwarded":        {func([]byte) {}, true},
		"to the gateway":   {func(b []byte) { copy(b, gatewayMAC) }, false},
		"from the gateway": {func(b []byte) { copy(b[6:], gatewayMAC) }, false},
		"a wrong checksum": {func(b []byte) { b[24]++ }, false},
		"the same TTL":     {func(b []byte) { b[22]++; b[24]-- }, false},
	} {
		b := newFlow(1, netip.AddrPortFrom(vip4, 80)).download(3)
		copy(b[6:], ownMAC)
		b[5], b[22], b[24], b[25] = serverMACs[0], hops-1, 0, 0
		be.PutUint16(b[24:], checksum.Internet(b[14:34]))
		tc.damage(b)
		if p, _ := parseFrame(b); p.forwarded != tc.want {
			t.Errorf("%s: %t", name, p.forwarded)
		}
	}
}
