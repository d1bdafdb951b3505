//test:first

package realserver

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/realserver/kernel"
)

const three = "vips: [10.0.0.100, 10.0.0.101, '2001:db8::100']\n"

func TestOrderOfStartAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three)
		r.ready(true)
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.100", "add lo 10.0.0.101", "add lo 2001:db8::100")
		r.logged("kernel setting applied", "kernel setting applied", "VIP bound", "VIP bound", "VIP bound", "VIP silent", "VIP silent", "VIP silent", "ready")
		r.phase(vipA, Silent, "")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		r.did("del lo 2001:db8::100/128", "del lo 10.0.0.101/32", "del lo 10.0.0.100/32", "set arp_announce 0", "set arp_ignore 0")
		r.logged("VIP released", "VIP released", "VIP released", "kernel setting restored", "kernel setting restored")
		h.asBefore()
	})
}

// With arp_ignore 1, the router would get no reply for the host's own address. Later passes must keep the other value.
func TestUnnumberedHostKeepsAnswering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.unnumbered = true
		r := h.start(t, "vips: [10.0.0.100]\n")
		r.did("set arp_ignore 3", "set arp_announce 2", "add lo 10.0.0.100")
		sleep(time.Minute)
		r.did()
		r.phase(vipA, Silent, "")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestIdleAgentIsQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three)
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.100", "add lo 10.0.0.101", "add lo 2001:db8::100")
		sleep(time.Second)
		r.log.Reset()
		proofs := h.proofs
		sleep(time.Duration(idleHours()) * time.Hour)
		r.did()
		r.logged()
		if h.proofs != proofs {
			t.Errorf("%d proofs while nothing changed", h.proofs-proofs)
		}
		if err := r.stop(); err != nil {
			t.Error(err)
		}
	})
}

func TestRevertsChangesOfOtherPrograms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three)
		sleep(time.Second)
		r.h.trace = nil
		r.log.Reset()

		proofs := h.proofs
		h.set("all/arp_ignore", "0")
		sleep(settleGap)
		r.did("set arp_ignore 1")
		r.logged("kernel setting was changed by another program; restored")
		repaired := func(want ...string) {
			t.Helper()
			var got []string
			for _, x := range r.a.Status().Repairs {
				got = append(got, x.What)
			}
			if !slices.Equal(got, want) {
				t.Errorf("repairs %q, want %q", got, want)
			}
		}
		const setting = "net.ipv4.conf.all.arp_ignore was changed to 0 by another program, and restored to 1"
		repaired(setting)
		if h.proofs == proofs {
			t.Error("silence was not proven again after the settings had been wrong")
		}
		h.set("all/arp_ignore", "2") // which takes precedence
		sleep(time.Minute)
		r.did()
		h.set("all/arp_ignore", "1")

		h.del("lo", "10.0.0.101/32")
		sleep(settleGap)
		r.did("add lo 10.0.0.101")
		r.logged("VIP was removed by another program; restored")
		r.phase(vipB, Silent, "")
		repaired(setting, "10.0.0.101 was removed from lo by another program, and restored")

		// Without a notification, the next check detects the change.
		h.mu.Lock()
		h.addrs = h.addrs[1:]
		h.mu.Unlock()
		sleep(5 * time.Second)
		r.did("add lo 10.0.0.100")
		r.logged("VIP was removed by another program; restored")

		// If another program keeps removing an address, this does not keep the agent busy.
		before := h.proofs
		for range 1000 {
			h.del("lo", "10.0.0.100/32")
			sleep(time.Millisecond)
		}
		if n := h.proofs - before; n > 60 {
			t.Errorf("%d proofs in a second", n)
		}
		sleep(settleGap)
		h.trace = nil
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestVIPOnAnotherInterface(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.addressed()
		r := h.start(t, three)
		sleep(time.Second)
		r.h.trace = nil
		r.log.Reset()

		for _, vip := range []netip.Addr{vipA, vip6} {
			prefix := netip.PrefixFrom(vip, vip.BitLen()).String()
			h.add("eth0", prefix)
			sleep(settleGap)
			r.did("del lo " + prefix)
			r.logged("level=WARN msg=\"VIP is also on another interface, where this host answers for it\" address="+vip.String()+" interface=eth0",
				"level=ERROR", "level=WARN msg=\"VIP removed\"")
			r.phase(vip, Answered, "is on eth0 as well, where this host answers for it: remove it there (ip address del "+vip.String()+" dev eth0)")
			r.phase(vipB, Silent, "")
			sleep(time.Hour)
			r.did()
			r.logged()
			h.del("eth0", prefix)
			sleep(settleGap)
			r.did("add lo " + vip.String())
			r.logged("VIP is no longer on the other interface", "VIP bound", "VIP silent")
		}

		// An interface that does not answer ARP requests is harmless.
		h.link("dummy0", kernel.Link{Index: 9, Type: "dummy", Running: true})
		h.add("dummy0", "10.0.0.100/32")
		sleep(settleGap)
		r.did()
		r.logged("level=INFO msg=\"VIP is also on another interface, which does not answer ARP requests\" address=10.0.0.100 interface=dummy0")
		h.link("dummy0", kernel.Link{})
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

// If the host is also a director, a VIP on another interface belongs to the director. The agent keeps it on lo as well.
func TestVIPOfTheHostsDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.addressed()
		r := h.start(t, three)
		r.a.SetDirector(true)
		sleep(time.Second)
		r.h.trace = nil
		r.log.Reset()
		for range 2 {
			h.add("eth0", "10.0.0.100/32")
			sleep(settleGap)
			r.did()
			r.logged(`level=INFO msg="this host's director has the VIP" address=10.0.0.100 interface=eth0`)
			r.phase(vipA, Held, "")
			r.phase(vipB, Silent, "")
			sleep(time.Hour)
			r.did()
			r.logged()
			h.del("eth0", "10.0.0.100/32")
			sleep(settleGap)
			r.did()
			r.logged("VIP is no longer on the other interface", "VIP silent")
			r.phase(vipA, Silent, "")
		}
		// The director has been removed permanently.
		h.add("eth0", "10.0.0.100/32")
		sleep(settleGap)
		r.log.Reset()
		r.a.SetDirector(false)
		sleep(settleGap)
		r.did("del lo 10.0.0.100/32")
		r.phase(vipA, Answered, "is on eth0 as well")
		r.log.Reset()
		r.a.SetDirector(true)
		sleep(settleGap)
		r.did("add lo 10.0.0.100")
		r.logged("this host's director has the VIP", "VIP bound")
		r.phase(vipA, Held, "")
		h.del("eth0", "10.0.0.100/32")
		sleep(settleGap)
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestRemovesVIPIfHostAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.stubborn = true
		r := h.start(t, "vips: [10.0.0.100]\n")
		r.ready(true)
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.100", "del lo 10.0.0.100/32")
		r.logged("kernel setting applied", "kernel setting applied", "VIP bound", "level=ERROR msg=\"VIP will be removed: this host would answer for it\"", "VIP removed", "level=WARN msg=\"ready, but some VIPs could not be bound; retrying\"")
		r.phase(vipA, Answered, "the kernel answered a test request on eth0")

		// With each attempt, the host answers for the VIP for a moment. Attempts therefore become less frequent: after 5, 10, 20, 40, 60,
		// 60 s and so on.
		start := time.Now()
		var tries []string
		for time.Since(start) < 5*time.Minute {
			sleep(time.Second)
			h.mu.Lock()
			if len(h.trace) > 0 {
				tries = append(tries, time.Since(start).Round(time.Second).String())
				h.trace = nil
			}
			h.mu.Unlock()
		}
		if got := strings.Join(tries, " "); got != "5s 15s 35s 1m15s 2m15s 3m15s 4m15s" {
			t.Errorf("tried after %s", got)
		}
		r.log.Reset()

		h.mu.Lock()
		h.stubborn = false
		h.mu.Unlock()
		sleep(2 * time.Minute)
		r.did("add lo 10.0.0.100")
		r.phase(vipA, Silent, "")
		r.logged("VIP bound", "VIP silent")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

// The kernel treats some values of arp_ignore as 0. This is detected before the VIP is added.
func TestInterfaceThatIgnoresSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.set("eth0/arp_ignore", "5")
		r := h.start(t, three)
		r.ready(true)
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 2001:db8::100")
		r.phase(vipA, Answered, "the effective arp_ignore of eth0 is 5, which the kernel treats as 0: set net.ipv4.conf.eth0.arp_ignore to 0 or 1")
		r.phase(vip6, Silent, "")
		h.set("eth0/arp_ignore", "0")
		sleep(5 * time.Second)
		r.ready(true)
		r.did("add lo 10.0.0.100", "add lo 10.0.0.101")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestNewInterfacesAreTested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.link("eth0", kernel.Link{Index: 2, Type: "device", Answers: true})
		r := h.start(t, three)
		r.ready(true) // so that a network that waits for the agent can be configured
		r.phase(vipA, Unproven, "no interface that uses ARP is up")
		h.link("eth0", kernel.Link{Index: 2, Type: "device", Answers: true, Running: true})
		sleep(settleGap)
		r.phase(vipA, Silent, "")
		proofs := h.proofs
		h.link("eth1", kernel.Link{Index: 3, Type: "device", Answers: true, Running: true})
		sleep(settleGap)
		if h.proofs != proofs+1 {
			t.Errorf("%d proofs for a new interface", h.proofs-proofs)
		}
		if st := r.a.Status(); len(st.VIPs[0].Verdicts) != 2 {
			t.Errorf("got %+v", st)
		}
		h.link("eth1", kernel.Link{})
		sleep(settleGap)
		if st := r.a.Status(); len(st.VIPs[0].Verdicts) != 1 {
			t.Errorf("got %+v", st)
		}
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestUnproven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.cannot = "this kernel cannot"
		r := h.start(t, "vips: [10.0.0.100]\n")
		r.ready(true)
		r.phase(vipA, Unproven, "eth0: this kernel cannot")
		r.logged("kernel setting applied", "kernel setting applied", "VIP bound",
			"level=WARN msg=\"VIP is bound and the kernel settings are applied, but ARP suppression could not be verified\" "+
				"address=10.0.0.100 why=\"eth0: this kernel cannot\"", "ready")
		hours := idleHours()
		sleep(time.Duration(hours) * time.Hour)
		if h.proofs > 8+8*hours {
			t.Errorf("%d proofs in %d hours", h.proofs, hours)
		}
		r.logged()
		h.mu.Lock()
		h.cannot = ""
		h.mu.Unlock()
		sleep(maxReprove)
		r.phase(vipA, Silent, "")
		r.logged("VIP silent")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

// If silence could not be proven for a VIP and another program removes it, it is restored immediately like any other.
func TestUnprovenVIPIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.cannot = "this kernel cannot"
		r := h.start(t, "vips: [10.0.0.100]\n")
		sleep(time.Hour)
		for range 3 {
			r.h.trace = nil
			h.del("lo", "10.0.0.100/32")
			sleep(2 * settleGap)
			r.did("add lo 10.0.0.100")
			r.phase(vipA, Unproven, "eth0: this kernel cannot")
		}
		if err := r.stop(); err != nil {
			t.Error(err)
		}
	})
}

// An old script has added the VIP to lo with the netmask of its subnet, so the kernel treats the whole subnet as local.
func TestVIPWithNetmask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.addressed()
		h.add("lo", "10.0.0.100/24")
		r := h.start(t, "vips: [10.0.0.100]\n")
		r.ready(true)
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.100", "del lo 10.0.0.100/24")
		r.phase(vipA, Silent, "")
		h.add("lo", "10.0.0.100/16") // in addition to the correct one
		sleep(settleGap)
		r.did("del lo 10.0.0.100/16")
		if got := r.a.Status().Repairs; len(got) != 2 || !strings.Contains(got[1].What, "10.0.0.100/16 on lo made its subnet unreachable") {
			t.Errorf("repairs %v", got)
		}
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		if h.addrs = slices.DeleteFunc(h.addrs, func(a kernel.Address) bool { return a.Device == "eth0" }); len(h.addrs) != 1 || !h.addrs[0].Prefix.IsSingleIP() {
			t.Errorf("left: %v", h.addrs)
		}
	})
}

// The host's own address is configured as a VIP. Removing it from the interface would disconnect the operator.
func TestOwnAddressAsVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.addressed()
		r := h.start(t, "vips: [10.0.0.11, 10.0.0.100]\n")
		r.ready(true)
		r.phase(netip.MustParseAddr("10.0.0.11"), Answered, "10.0.0.11 is the address of this host on eth0: a VIP must be an address that no host uses; remove it from vips")
		r.phase(vipA, Silent, "")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
	})
}

func TestExistingVIPIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.add("lo", "10.0.0.100/32")
		r := h.start(t, three)
		r.ready(true)
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.101", "add lo 2001:db8::100")
		h.del("lo", "10.0.0.100/32") // the VIP still belongs on lo
		sleep(settleGap)
		r.did("add lo 10.0.0.100")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		r.did("del lo 2001:db8::100/128", "del lo 10.0.0.101/32", "set arp_announce 0", "set arp_ignore 0")
		if len(h.addrs) != 1 || h.addrs[0].Prefix.Addr() != vipA {
			t.Errorf("left: %v", h.addrs)
		}
	})
}

// The agent can be killed at any time. Its successor always finds what it needs to restore the original state.
func TestKilledAtAnyTime(t *testing.T) {
	for _, device := range []string{"", "device: dummy\n"} {
		moments := 0
		for n := 0; ; n++ {
			killed := false
			synctest.Test(t, func(t *testing.T) {
				h := newHost(t)
				h.left = n
				r := h.start(t, three+device)
				sleep(time.Second)
				h.mu.Lock()
				killed = h.left == 0
				h.mu.Unlock()
				if !killed {
					// The agent has survived: kill it during its shutdown.
					h.left = n - moments
					go func() { _ = r.stop() }()
					synctest.Wait()
					killed = h.left == 0
				} else {
					moments = n + 1
				}
				_ = r.stop()
				h.left = -1
				h.trace = nil

				if n%2 == 0 { // half of the successors run for a while, the others are stopped immediately
					r = h.start(t, three+device)
					sleep(time.Second)
					r.ready(true)
				} else {
					r = h.start(t, "vips: [10.0.0.102]\n")
				}
				if err := r.stop(); err != nil {
					t.Error(err)
				}
				h.asBefore()
				if t.Failed() {
					t.Logf("killed before operation %d", n)
				}
			})
			if t.Failed() || !killed {
				t.Logf("%q: killed at %d moments", device, n)
				break
			}
		}
		if moments < 3 {
			t.Errorf("only %d moments were tried", moments)
		}
	}
}

func TestRemovedStateIsWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three)
		if err := os.RemoveAll(filepath.Join(h.dir, "run")); err != nil {
			t.Fatal(err)
		}
		h.set("all/arp_ignore", "0") // the repair writes the state of the settings again
		sleep(5 * time.Second)
		h.mu.Lock()
		h.left = 0 // the agent is killed
		h.mu.Unlock()
		_ = r.stop()
		h.left = -1
		r = h.start(t, "vips: [10.0.0.102]\n")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.alarm = nil // another program had reverted the settings
		h.asBefore()
	})
}

func TestStoppedDuringRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three)
		h.set("all/arp_announce", "1") // a third value, and no time to repair it
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		if h.get("all/arp_announce") == 2 || h.get("all/arp_ignore") != 0 {
			t.Errorf("left arp_announce %d, arp_ignore %d", h.get("all/arp_announce"), h.get("all/arp_ignore"))
		}
	})
}

func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three)
		sleep(time.Second)
		h.trace = nil
		r.log.Reset()

		r.a.Set(config(t, "vips: [10.0.0.101, 10.0.0.102, '2001:db8::100']\n"))
		r.did("add lo 10.0.0.102", "del lo 10.0.0.100/32")
		r.logged("VIP bound", "VIP silent", "VIP released")

		// The VIPs move to a dummy interface: they are added there before they are removed here.
		r.a.Set(config(t, "vips: [10.0.0.101, '2001:db8::100']\ndevice: dummy\n"))
		r.did("add interface drover", "add drover 10.0.0.101", "add drover 2001:db8::100", "del lo 10.0.0.102/32", "del lo 2001:db8::100/128", "del lo 10.0.0.101/32")
		r.a.Set(config(t, "vips: [10.0.0.101, '2001:db8::100']\ndevice: dummy\ndummy: other\n"))
		sleep(time.Second)
		if _, old := h.links["drover"]; old || len(h.addrs) != 2 || h.addrs[0].Device != "other" {
			t.Errorf("links %v, addresses %v", h.links, h.addrs)
		}
		h.trace = nil

		// Without IPv4 VIPs, the settings are not needed. They are restored after the last one has been removed.
		r.a.Set(config(t, "vips: ['2001:db8::100']\n"))
		r.did("add lo 2001:db8::100", "del other 2001:db8::100/128", "del other 10.0.0.101/32", "del interface other", "set arp_announce 0", "set arp_ignore 0")
		r.a.Set(config(t, three))
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.100", "add lo 10.0.0.101")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestDummy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three+"device: dummy\n")
		r.ready(true)
		r.did("set arp_ignore 1", "set arp_announce 2", "add interface drover", "add drover 10.0.0.100", "add drover 10.0.0.101", "add drover 2001:db8::100")
		sleep(time.Second)
		r.log.Reset()
		h.link("drover", kernel.Link{}) // another program removes the interface
		sleep(settleGap)
		r.did("add interface drover", "add drover 10.0.0.100", "add drover 10.0.0.101", "add drover 2001:db8::100")
		r.logged("interface was removed by another program; restored", "restored", "restored", "restored")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		r.did("del drover 2001:db8::100/128", "del drover 10.0.0.101/32", "del drover 10.0.0.100/32", "del interface drover", "set arp_announce 0", "set arp_ignore 0")
		h.asBefore()

		// An interface that already existed remains.
		h.link("drover", kernel.Link{Index: 7, Type: "dummy", Running: true})
		r = h.start(t, "vips: [10.0.0.100]\ndevice: dummy\n")
		r.did("set arp_ignore 1", "set arp_announce 2", "add drover 10.0.0.100")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		r.did("del drover 10.0.0.100/32", "set arp_announce 0", "set arp_ignore 0")

		// An interface of another type is rejected.
		h.link("drover", kernel.Link{Index: 7, Type: "bridge", Running: true})
		r = h.start(t, "vips: [10.0.0.100]\ndevice: dummy\n")
		r.ready(true)
		r.phase(vipA, Failed, `interface "drover" exists and is of type bridge: choose another name for the dummy interface`)
		sleep(time.Minute)
		r.logged("kernel setting applied", "kernel setting applied", "failed to create the interface for the VIPs", "level=WARN msg=\"ready, but some VIPs could not be bound; retrying\"")
		h.link("drover", kernel.Link{})
		sleep(settleGap)
		r.ready(true)
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestNoVIPWithoutSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.fail["settings"] = errNo
		r := h.start(t, three)
		r.ready(true)
		r.did("add lo 2001:db8::100")
		r.phase(vipA, Failed, "kernel settings are not applied: no: operation not permitted")
		r.phase(vip6, Silent, "")
		sleep(time.Hour)
		r.logged("failed to apply the kernel settings", "VIP bound", "VIP silent", "level=WARN msg=\"ready, but some VIPs could not be bound; retrying\"")
		h.mu.Lock()
		delete(h.fail, "settings")
		h.mu.Unlock()
		sleep(5 * time.Second)
		r.ready(true)
		r.did("set arp_ignore 1", "set arp_announce 2", "add lo 10.0.0.100", "add lo 10.0.0.101")

		// If a setting cannot be repaired, the VIP is removed.
		if err := os.Rename(h.file("all/arp_ignore"), h.file("all/gone")); err != nil {
			t.Fatal(err)
		}
		sleep(5 * time.Second)
		r.did("del lo 10.0.0.100/32", "del lo 10.0.0.101/32")
		if err := os.Rename(h.file("all/gone"), h.file("all/arp_ignore")); err != nil {
			t.Fatal(err)
		}
		h.alarm = nil // another program reverted the setting while the host had VIPs
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestKernelErrorsAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.fail["add lo 10.0.0.101"] = errNo
		h.fail["snapshot"] = errNo
		r := h.start(t, three)
		r.did("set arp_ignore 1", "set arp_announce 2")
		sleep(time.Minute)
		r.logged("kernel setting applied", "kernel setting applied", "failed to read the network configuration")
		h.mu.Lock()
		delete(h.fail, "snapshot")
		h.mu.Unlock()
		sleep(5 * time.Second)
		r.ready(true)
		r.phase(vipA, Silent, "")
		r.phase(vipB, Failed, "no: operation not permitted")
		sleep(time.Minute)
		r.logged("recovered", "VIP bound", "failed to bind VIP", "VIP bound", "VIP silent", "VIP silent", "level=WARN msg=\"ready, but some VIPs could not be bound; retrying\"")
		h.mu.Lock()
		delete(h.fail, "add lo 10.0.0.101")
		h.mu.Unlock()
		sleep(5 * time.Second)
		r.logged("recovered", "VIP bound", "VIP silent")

		// During the shutdown, the error is returned, and the remaining VIP stays in the state file.
		h.fail["del lo 10.0.0.100/32"] = errNo
		if err := r.stop(); err == nil || err.Error() != errNo.Error() {
			t.Errorf("stop: %v", err)
		}
		if h.get("all/arp_ignore") != 1 {
			t.Error("the VIP is still there, and the setting that keeps the host silent is gone")
		}
		delete(h.fail, "del lo 10.0.0.100/32")
		r = h.start(t, "vips: [10.0.0.101]\n")
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestKeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		r := h.start(t, three+"on_stop: keep\n")
		h.trace = nil
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		r.did()
		r = h.start(t, three)
		r.ready(true)
		r.did() // adopted without a change
		if err := r.stop(); err != nil {
			t.Error(err)
		}
		h.asBefore()
	})
}

func TestUnreadableStateFile(t *testing.T) {
	for _, content := range []string{"{", `{"version": 2}`} {
		synctest.Test(t, func(t *testing.T) {
			h := newHost(t)
			filetest.Write(t, filepath.Join(h.dir, "run/realserver.json"), content)
			r := h.start(t, three)
			if err := r.stop(); err == nil {
				t.Error("no error")
			}
			r.did()
		})
	}
}

func TestManyVIPs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		var b strings.Builder
		b.WriteString("vips:\n")
		for i := range agentconf.MaxVIPs {
			fmt.Fprintf(&b, "- 10.1.%d.%d\n", i>>8, i&0xff)
		}
		r := h.start(t, b.String())
		r.ready(true)
		if n := len(h.addrs); n != agentconf.MaxVIPs {
			t.Errorf("%d VIPs are bound", n)
		}
		h.addrs = nil // searching the list of the fake host is slow
		if err := r.stop(); err != nil {
			t.Error(err)
		}
	})
}

// idleHours returns for how long tests observe an agent while nothing changes.
func idleHours() int {
	if testing.Short() {
		return 2
	}
	return 24
}
