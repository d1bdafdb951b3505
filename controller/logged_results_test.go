package controller

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/ipvs"
)

// The log counts only the changes that the kernel has confirmed.
func TestLogCountsConfirmedChanges(t *testing.T) {
	const file = "director: {interface: eth0}\nvips: [192.0.2.10]\n" +
		"services: [{address: 192.0.2.10, port: 80, real_servers: [192.0.2.11]}]\n"
	for name, tc := range map[string]struct {
		failures map[ipvs.Op]error
		want     string // "": no update is logged
	}{
		"all applied":      {want: `plan="services: 1 added; real servers: 1 added" pending=0`},
		"server rejected":  {map[ipvs.Op]error{ipvs.OpNewDest: unix.ENOMEM}, `plan="services: 1 added" pending=1`},
		"service rejected": {failures: map[ipvs.Op]error{ipvs.OpNewService: unix.ENOMEM}},
	} {
		t.Run(name, func(t *testing.T) {
			fake(t, func(w *world, k *kerneltest.Kernel) {
				k.FailApply(func(c ipvs.Command) error { return tc.failures[c.Op] })
				w.start(file)
				w.status()
				if logged := w.logs.count(`"IPVS table updated" `+tc.want) > 0; logged != (tc.want != "") {
					t.Errorf("want the update %q:\n%s", tc.want, w.logs)
				}
			})
		})
	}
}

// A VIP that cannot be made permanent expires after the stop.
func TestFailedKeepIsNotLoggedAsSuccess(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		w.start(config("on_stop: keep"))
		w.status()
		k.FailAddress(unix.ENOMEM, nil)
		if err := w.end(); err == nil || w.logs.count("stopped: ") > 0 {
			t.Errorf("stopped with %v:\n%s", err, w.logs)
		}
	})
}

func TestFailedRemovalIsNotLoggedAsSuccess(t *testing.T) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		w.start(two)
		w.kill()
		k.FailAddress(nil, unix.EBUSY)
		w.start(two, member) // returns when the addresses have expired
		if w.logs.count("failed to remove VIP") != 2 || w.logs.count("VIP removed") > 0 {
			t.Errorf("want two failures and no removal:\n%s", w.logs)
		}
	})
}

func TestLogOfSettingsAtStop(t *testing.T) {
	for action, want := range map[sysctl.Action]string{
		sysctl.Restored: "kernel setting restored",
		sysctl.Left:     "kernel setting not restored",
		sysctl.Released: "kernel setting not restored",
		sysctl.Gone:     "kernel setting not restored",
	} {
		t.Run(action.String(), func(t *testing.T) {
			fake(t, func(w *world, k *kerneltest.Kernel) {
				sys := &fakeSysctls{note: k.Note}
				w.start(config("on_stop: release"), func(o *Options) { o.Sysctls = sys })
				w.status()
				sys.changed = []sysctl.Change{{Action: action}}
				w.stop()
				if w.logs.count(want) != 1 {
					t.Errorf("want %q:\n%s", want, w.logs)
				}
			})
		})
	}
}
