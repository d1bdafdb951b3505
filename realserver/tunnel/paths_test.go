package tunnel

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

func TestRestartKeepsMeasuredMTU(t *testing.T) {
	state, director := filepath.Join(t.TempDir(), "ports"), netip.MustParseAddr("10.0.0.5")
	check := func(what string, err error, want int) {
		t.Helper()
		if got := New(state).paths.narrow(map[netip.Addr]int{director: 1500})[director]; err != nil || got != want {
			t.Errorf("%s: MTU %d, want %d: %v", what, got, want, err)
		}
	}
	p := &New(state).paths
	p.measured[director] = 1400
	check("narrow path", p.save(), 1400)
	clear(p.measured)
	check("repaired path", p.save(), 1500)
	for _, damaged := range []string{"", "null", `{"10.0.0.5": 1}`} {
		check(damaged, os.WriteFile(p.file, []byte(damaged), 0o600), 1500)
	}
}
