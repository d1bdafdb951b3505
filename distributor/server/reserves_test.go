package server

import (
	"fmt"
	"net/netip"
	"testing"
	"unicode"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Each letter is a server: m is a member, h is held down, s is stopping, d is also drained by an operator, l is also listed, and b is a
// backup. Capitals fail their checks.
func TestReserves(t *testing.T) {
	for servers, want := range map[string]string{"mss": "0", "sss": "012", "Mss": "012", "Sss": "12", "dss": "12", "bss": "0", "Bss": "012",
		"mmhh": "01", "mhhh": "0123", "mhHM": "013", "hss": "0", "lm": "1", "ls": "01"} {
		f, status := &distconf.File{Pools: []distconf.Pool{{Name: "web", Port: 80}}}, []admin.BalanceStatus{{Name: "web"}}
		var members []distconf.Member
		for i, letter := range servers {
			m := distconf.Member{Name: fmt.Sprint(i), Pool: "web", Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Weight: 1}
			switch unicode.ToLower(letter) {
			case 'h':
				m.Held = []uint16{80}
			case 's':
				m.Stopping = true
			case 'd':
				m.Stopping, f.Drained = true, []string{m.Name}
			case 'l':
				m.Stopping, f.Pools[0].Servers = true, []distconf.Server{{Name: m.Name, Address: netip.AddrPortFrom(m.Address, 80), Weight: 1}}
			case 'b':
				f.Pools[0].Servers = []distconf.Server{{Name: m.Name, Address: netip.AddrPortFrom(m.Address, 80), Weight: 1, Backup: true}}
			}
			members = append(members, m)
			if unicode.IsUpper(letter) {
				status[0].Servers = append(status[0].Servers, admin.BalanceServerStatus{Name: m.Name, Reason: "its check failed"})
			}
		}
		f = f.WithMembers(members)
		neededReserves(f, status).apply(f)
		got := ""
		for _, s := range f.Pools[0].Servers {
			if s.Weight > 0 {
				got += s.Name
			}
		}
		if stable := neededReserves(f, status).inEffect(f); got != want || !stable {
			t.Errorf("%s: %s have a weight, want %s; stable: %t", servers, got, want, stable)
		}
	}
}
