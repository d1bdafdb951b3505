//go:build kernel

package shortcut

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// The tests of package bypass, and make soak-cards, have the rules of nftables, which the kernels of labs lack.

func (h *host) shell(script string) {
	h.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		h.Fatalf("%s: %v: %s", script, err, out)
	}
}

func (h *host) wantObstacle(want string) {
	h.Helper()
	if got := strings.Join(h.refresh().Obstacles, "; "); !strings.Contains(got, want) || (want == "" && got != "") {
		h.Fatalf("obstacles: %q, want %q", got, want)
	}
}

func (h *host) setAlways(on bool) {
	next := *h.file
	next.Director.ShortcutAlways, h.file = on, &next
	h.readTable()
}

func TestFiltersOfOtherApplications(t *testing.T) {
	for want, add := range map[string]func(*host, netlink.Link){
		"a tc filter of type u32 with priority 9": func(h *host, _ netlink.Link) {
			h.shell("tc filter add dev eth0 ingress pref 9 protocol ip u32 match ip dport 80 0xffff police rate 1gbit burst 1m drop")
		},
		"a tc filter of type flower with priority 9": func(h *host, _ netlink.Link) {
			h.shell("tc filter add dev eth0 ingress pref 9 protocol ip flower action pass")
		},
		"a tc filter of type bpf with priority 1": func(h *host, l netlink.Link) { filtertest.AcceptWithTC(h, l) },
		"the tcx program":                         func(h *host, l netlink.Link) { filtertest.AcceptWithTCX(h, l) },
	} {
		t.Run(want, func(t *testing.T) {
			h, p := newHost(t), flowTo(vip4, 80, 1)
			h.settle()
			h.connect(p)
			eth0, err := netlink.LinkByName("eth0")
			h.must(err)
			add(h, eth0)
			h.wantObstacle("interface eth0 has " + want)
			if h.wantUsual("a packet for the filter", p).server() == 0 {
				t.Error("the packet is lost")
			}
			h.connect(flowTo(vip4, 80, 2).with(func(p *packet) { p.tap, p.tagged, p.vlan = "port0", true, 30 }))

			h.setAlways(true)
			h.wantObstacle("")
			h.warm(p)
		})
	}
}

func TestRemovedFilterReturnsTheShortcut(t *testing.T) {
	h := newHost(t)
	h.shell("tc filter add dev eth0 ingress pref 9 protocol ip flower action pass")
	h.wantObstacle("interface eth0 has")
	h.settle()
	h.shell("tc filter del dev eth0 ingress pref 9")
	h.wantObstacle("")
	h.connect(flowTo(vip4, 80, 1))
}

//test:iptables
func TestLegacyIPTables(t *testing.T) {
	tooltest.Path(t, "iptables-legacy")
	h, p := newHost(t), flowTo(vip4, 80, 1)
	h.shell("iptables-legacy -A FORWARD -j DROP")
	h.wantObstacle("")
	h.connect(p)

	h.shell("iptables-legacy -A INPUT -p tcp --dport 22 -j ACCEPT")
	h.wantObstacle("table filter of iptables-legacy has rules")
	h.wantUsual("a packet for the rule", p)
	h.connect(flowTo(vip6, 80, 1))

	h.setAlways(true)
	h.wantObstacle("")
	h.warm(p)

	h.setAlways(false)
	h.wantObstacle("iptables-legacy")
	h.shell("iptables-legacy -F")
	h.wantObstacle("")
	h.warm(p)
}

// settle reads the notifications about the shortcut's own changes, and those that follow the setup of the interfaces.
func (h *host) settle() {
	h.refresh()
	h.runner.attachedFor = nil
	h.refresh()
}

func TestOnlyChangesCauseListings(t *testing.T) {
	h := newHost(t)
	h.settle()
	h.runner.attached = time.Now().Add(time.Hour) // no listing of the interfaces is due, however slow this test is
	for commands, want := range map[string]bool{
		"address replace 10.0.0.100/32 dev eth0 valid_lft 100 preferred_lft 100":  false,
		"neighbour replace 10.0.0.11 lladdr 02:00:00:00:00:11 nud stale dev eth0": false,
		"neighbour replace 10.0.0.77 lladdr 02:00:00:00:00:77 dev eth0":           false,
		"neighbour replace 10.0.0.12 lladdr 02:00:00:00:00:99 dev eth0":           true,
		"neighbour delete 10.0.1.13 dev eth1":                                     true,
		"neighbour replace 10.0.20.14 lladdr 02:00:00:00:00:14 dev eth0":          true,
	} {
		attached, listed := h.runner.attached, h.runner.neighbours.due
		h.ip(commands)
		h.readTable()
		h.refresh()
		if got := h.runner.neighbours.due != listed; got != want || h.runner.attached != attached {
			t.Errorf("%s: the neighbours were listed: %t, or the interfaces", commands, got)
		}
	}
}

func TestNewUplinkGetsTheShortcut(t *testing.T) {
	h := newHost(t)
	h.ip("link add link eth0 name eth0.40 up type vlan id 40")
	h.settle()
	h.ip("address add 10.0.40.1/24 dev eth0.40")
	h.runner.attached = time.Now().Add(-attachInterval)
	h.refresh()
	h.connect(flowTo(vip4, 80, 1).with(inVLAN(40)))
}
