//go:build kernel

package splice

import (
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/offload"
)

// distributorHost is an agent with the filters of a distributor, in a namespace of its own. Bonds without ports represent cards, because
// they have LRO.
type distributorHost struct {
	*Agent
	t       *testing.T
	offload *offload.Conn
	log     strings.Builder
}

func newDistributorHost(t *testing.T, links string) *distributorHost {
	_ = exec.Command("modprobe", "-a", "bonding", "8021q", "vxlan", "sch_ingress", "cls_bpf").Run() // they may be built in
	enterNamespace(t)
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(links + "\n")
	if out, err := ip.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	conn, err := offload.Open()
	must(t, err)
	t.Cleanup(conn.Close)
	h := &distributorHost{t: t, offload: conn}
	h.Agent = &Agent{cards: newCards(slog.New(slog.NewTextHandler(&h.log, nil)))}
	h.forward, _ = newRoles()
	h.forward.prefix = "" // no pins
	must(t, h.connect())
	t.Cleanup(h.disconnect)
	must(t, h.forward.open())
	t.Cleanup(h.forward.table.close)
	return h
}

// check returns why the host does not splice connections; nil if it does.
func (h *distributorHost) check() error {
	n, err := readNetwork(h.host, h.routes)
	must(h.t, err)
	running, err := h.checkForwarding(n)
	w := &forwarder{network: running}
	if relayed := w.offer(nil, &directreturn.Message{}, -1, -1, time.Now()) == directreturn.HostUnfit; relayed != (err != nil) {
		h.t.Errorf("connections are relayed: %t; error: %v", relayed, err)
	}
	return err
}

func TestLROIsTurnedOff(t *testing.T) {
	h := newDistributorHost(t, "link add card0 up type bond\nlink add card1 up type bond\nlink add unused type bond")
	for _, name := range []string{"card0", "card1", "unused"} {
		must(t, h.offload.Set(name, offload.LRO, true))
	}
	must(t, h.check())
	must(t, h.check())
	must(t, h.offload.Set("card1", offload.LRO, true)) // as by a network manager
	must(t, h.check())
	for name, times := range map[string]int{"card0": 1, "card1": 2, "unused": 0} {
		on, logged := h.offload.Has(name, offload.LRO), strings.Count(h.log.String(), "interface="+name)
		if on != (times == 0) || logged != times {
			t.Errorf("%s: LRO is on: %t; log:\n%s", name, on, &h.log)
		}
	}
}

// The change can reset a link, so a bond would lose all of its ports at once.
func TestPortsOfABondChangeInTurn(t *testing.T) {
	h := newDistributorHost(t, "link add bond1 type bond mode active-backup\nlink add card0 type bond\nlink add card1 type bond\n"+
		"link set card0 master bond1\nlink set card1 master bond1\nlink set bond1 up")
	names := []string{"bond1", "card0", "card1"}
	for _, name := range names {
		must(t, h.offload.Set(name, offload.LRO, true))
	}
	withLRO := func() []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !h.offload.Has(name, offload.LRO) })
	}
	for range 2 {
		if err := h.check(); err == nil || len(withLRO()) != 2 || withLRO()[0] != "bond1" {
			t.Fatalf("LRO is on at %v; error: %v", withLRO(), err)
		}
	}
	for bond, at := range h.cards.lastPort {
		h.cards.lastPort[bond] = at.Add(-portPause)
	}
	if err := h.check(); err != nil || len(withLRO()) > 0 {
		t.Errorf("after the pause, LRO is on at %v; error: %v", withLRO(), err)
	}
}

// setNetAdmin gives CAP_NET_ADMIN to the test's thread, or takes it away.
func setNetAdmin(t *testing.T, on bool) {
	header, data := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	must(t, unix.Capget(&header, &data[0]))
	data[0].Effective &^= 1 << unix.CAP_NET_ADMIN
	if on {
		data[0].Effective |= 1 << unix.CAP_NET_ADMIN
	}
	must(t, unix.Capset(&header, &data[0]))
}

func TestRelayedWhileLROStaysOn(t *testing.T) {
	h := newDistributorHost(t, "link add card0 up type bond")
	must(t, h.offload.Set("card0", offload.LRO, true))
	for _, permitted := range []bool{false, true} { // a second attempt could reset the link again
		setNetAdmin(t, permitted)
		if err := h.check(); err == nil || !strings.Contains(err.Error(), "ethtool -K card0 lro off") {
			t.Errorf("error: %v", err)
		}
	}
	must(t, h.offload.Set("card0", offload.LRO, false))
	must(t, h.check())
}

func TestRelayedWhileATunnelLacksGRO(t *testing.T) {
	h := newDistributorHost(t, "link add vx0 up type vxlan id 1 dstport 4789\nlink add link vx0 name up0 up type vlan id 5\n"+
		"address add 10.0.0.11/24 dev up0")
	must(t, h.check())
	must(t, h.offload.Set("vx0", offload.GRO, false))
	if err := h.check(); err == nil || !strings.Contains(err.Error(), "ethtool -K vx0 gro on") {
		t.Errorf("error: %v", err)
	}
	must(t, h.offload.Set("vx0", offload.GRO, true))
	must(t, h.check())
}
