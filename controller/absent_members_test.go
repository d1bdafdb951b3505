package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

// After a restart, the members of a pool keep their connections until their agents report.
func TestAbsentMembersStay(t *testing.T) {
	with := func(servers string) string {
		return "{director: {interface: eth0}, vips: [192.0.2.10], services: [{address: 192.0.2.10, port: 80, pool: web, real_servers: [" +
			servers + "]}]}"
	}
	fake(t, func(w *world, _ *kerneltest.Kernel) {
		expect := func(when, want string) {
			t.Helper()
			got := ""
			for _, d := range w.table().Services[0].Servers {
				got += fmt.Sprintf("%s=%d ", d.Addr, d.Weight)
			}
			if got != want {
				t.Errorf("%s: servers %q, want %q", when, got, want)
			}
		}
		w.start(with("10.0.0.11, 10.0.0.12"))
		w.kill()
		w.start(with(""))
		expect("after the start", "10.0.0.11=0 10.0.0.12=0 ")
		w.reload(with("10.0.0.11"))
		expect("one has reported", "10.0.0.11=1 10.0.0.12=0 ")
		w.reload(with(""))
		expect("it has left", "10.0.0.12=0 ")
		time.Sleep(2 * awaitMembers)
		expect("the other never reports", "")
		w.stop()
	})
}
