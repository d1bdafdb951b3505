//go:build kernel

package admission

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

func TestLimitOfNewFlows(t *testing.T) {
	const passed, marked, dropped = "passed", "marked", "dropped"
	for form, scheduler := range map[*ft.Form]string{&ft.Forms[0]: "rr", &ft.Forms[6]: "mh"} {
		vip, known, stranger := form.Addresses()
		_, s := parseSite(t, fmt.Sprintf(`
vips: [%q]
services:
  - {address: %[1]q, port: 80, scheduler: %s, real_servers: []}
  - {address: %[1]q, port: 53, protocol: udp, real_servers: []}
  - {address: %[1]q, port: 514, protocol: udp, one_packet: true, real_servers: []}`, vip, scheduler))
		e := New(noBans{}, nil)
		control, err := e.deadlines()
		if err != nil {
			t.Fatal(err)
		}
		l := load(t, newFlowRules(s, &Served{[]netip.Prefix{netip.PrefixFrom(known, known.BitLen())}}, control), true)
		fate := func(from netip.Addr, protocol byte, port uint16, flags byte) string {
			switch r := ft.Run(t, l.program, form.Frame(from, vip, protocol, ft.Segment(40000, port, flags, 0)), 0); {
			case r.Action == tcfilter.Drop:
				return dropped
			case r.Mark == spec.RefusalMark(spec.DefaultCheckMark):
				return marked
			}
			return passed
		}
		ack := map[string]string{"rr": passed, "mh": marked}[scheduler]
		admitted, refused := [...]string{passed, passed, passed, passed, passed}, [...]string{dropped, ack, marked, passed, passed}
		check := func(when string, from netip.Addr, want [5]string) {
			got := [...]string{fate(from, tcp, 80, tcpSYN), fate(from, tcp, 80, tcpACK), fate(from, udp, 53, 0), fate(from, udp, 514, 0),
				fate(from, tcp, 22, tcpSYN)}
			if synACK := fate(from, tcp, 80, tcpSYN|tcpACK); synACK != want[0] {
				t.Errorf("%s, %s: a SYN with ACK of %s is %s", form.Name, when, from, synACK)
			}
			if got != want {
				t.Errorf("%s, %s: SYN, ACK, UDP, one_packet and SSH of %s are %v, want %v", form.Name, when, from, got, want)
			}
		}
		for limit, want := range [][2][5]string{AdmitAll: {admitted, admitted}, AdmitServed: {admitted, refused}, AdmitNone: {refused, refused}} {
			if err := e.Limit(Limit(limit)); err != nil {
				t.Fatal(err)
			}
			check(fmt.Sprint("limit ", limit), known, want[0])
			check(fmt.Sprint("limit ", limit), stranger, want[1])
		}
		if err := control.Put(uint32(0), []int64{int64(boottime.Now()), int64(boottime.Now())}); err != nil {
			t.Fatal(err)
		}
		check("after the death of the process", stranger, admitted)
	}
}

type noBans struct{}

func (noBans) Banned() *Bans            { return nil }
func (noBans) Changed() <-chan struct{} { return nil }
