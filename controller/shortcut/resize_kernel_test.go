//go:build kernel

package shortcut

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// sampledFlows returns a flow of IPv4 like p for each sampled slot. For the director, they look like flows in all slots.
func (h *host) sampledFlows(p packet) []packet {
	t, f := h.runner.tables, form{protocol: unix.IPPROTO_TCP}
	if p.udp {
		f.protocol = unix.IPPROTO_UDP
	}
	word := func(b []byte) uint64 { return uint64(binary.NativeEndian.Uint32(b)) }
	fixed := t.factors[0]*uint64(f.kind()) + t.factors[1]*word(p.frame(0)[f.transport():]) + t.factors[3]*word(p.to.Addr().AsSlice())
	flows := make([]packet, t.slots.sampled())
	for n, found := uint32(20<<24), 0; found < len(flows); n++ {
		var client [4]byte
		binary.BigEndian.PutUint32(client[:], n)
		index := (fixed + t.factors[2]*word(client[:])) >> (64 - t.slots.bits)
		if index < uint64(len(flows)) && !flows[index].to.IsValid() {
			p.from = netip.AddrPortFrom(netip.AddrFrom4(client), p.from.Port())
			flows[index] = p
			found++
		}
	}
	return flows
}

// crowd sends packets until the table is crowded.
func (h *host) crowd() {
	flows := h.sampledFlows(flowTo(vip4, 80, 1).with(overUDP))
	polltest.Until(h, "the table is crowded", func() bool {
		for _, p := range flows {
			h.send(p)
		}
		return h.runner.tables.slots.load(boottime.Now()) > 2*crowded
	})
}

// fit lets the runner choose the size of its table, and returns its bits.
func (h *host) fit() int {
	h.runner.fitSlots(discard)
	return h.runner.tables.slots.bits
}

// tableID returns the ID of the current table of slots.
func (h *host) tableID() ebpf.MapID {
	info, err := h.runner.tables.slots.Info()
	h.must(err)
	id, _ := info.ID()
	return id
}

func (h *host) wantReleased(id ebpf.MapID) {
	h.Helper()
	polltest.Until(h, "the kernel releases the old table", func() bool {
		m, err := ebpf.NewMapFromID(id)
		_ = m.Close()
		return errors.Is(err, os.ErrNotExist)
	})
}

func TestTableFollowsTheFlows(t *testing.T) {
	h := newHost(t)
	h.runner.sizer.memory = func() int64 { return 1 << 40 }
	p := flowTo(vip4, 80, 1)
	h.connect(p)
	for _, flood := range h.sampledFlows(p) {
		h.send(flood) // of an unknown connection
		h.send(flood.withFlags(tcpSYN))
	}
	if bits := h.fit(); bits != minSlotBits {
		t.Fatalf("%d bits for one flow and a flood", bits)
	}
	small := h.tableID()
	h.crowd()
	if bits := h.fit(); bits != minSlotBits+resizeBits || h.fit() != bits {
		t.Fatalf("%d bits for a crowded table", bits)
	}
	if n := h.runner.tables.slots.sampled(); n != 1024 {
		t.Errorf("the sample of the larger table has %d slots", n)
	}
	h.compare(p, h.warm(p))
	h.wantReleased(small)
	large := h.tableID()
	h.runner.sizer.lastBusy, h.runner.sizer.average = h.runner.sizer.lastBusy-shrinkDelay, 0
	if bits := h.fit(); bits != minSlotBits {
		t.Fatalf("%d bits after the flows have ended", bits)
	}
	h.compare(p, h.warm(p))
	h.wantReleased(large)
}

// limitMemory moves this process into a control group with a limit, as in a container.
func limitMemory(t *testing.T, bytes int) {
	const root = "/sys/fs/cgroup"
	if _, err := os.Stat(root + "/cgroup.controllers"); err != nil && unix.Mount("none", root, "cgroup2", 0, "") != nil {
		t.Skip("this kernel has no control groups of version 2")
	}
	if err := os.WriteFile(root+"/cgroup.subtree_control", []byte("+memory"), 0); err != nil {
		t.Skipf("control groups cannot limit memory here: %v", err)
	}
	dir, err := os.MkdirTemp(root, "test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.WriteFile(root+"/cgroup.procs", []byte("0"), 0); _ = os.Remove(dir) })
	for file, value := range map[string]int{"memory.max": bytes, "cgroup.procs": 0} {
		if err := os.WriteFile(dir+"/"+file, fmt.Append(nil, value), 0); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFloodInAContainer(t *testing.T) {
	limitMemory(t, 1<<30) // 32 MiB: 8 and 16 fit together, but neither 8 and 32, nor 16 and 32
	h := newHost(t)
	for range 2 {
		h.crowd()
		if bits := h.fit(); bits != minSlotBits+1 {
			t.Fatalf("%d bits", bits)
		}
	}
	h.connect(flowTo(vip4, 80, 1))
}

// whileResizing calls step until the table has been replaced.
func (h *host) whileResizing(bits int, step func()) {
	done := make(chan error, 1)
	go func() { done <- h.runner.resize(bits) }()
	for len(done) == 0 {
		step()
	}
	h.must(<-done)
}

func TestResizingLosesNoPacketOrCount(t *testing.T) {
	h := newHost(t)
	flows := []packet{flowTo(vip4, 80, 1), flowTo(vip4, 80, 2).with(inVLAN(10)), flowTo(vip4, 80, 3).with(func(p *packet) { p.tap = "port0" })}
	var servers []byte
	for _, p := range flows {
		servers = append(servers, h.connect(p).server())
	}
	sent, before := uint64(h.sent), h.taken()
	h.whileResizing(minSlotBits+resizeBits, func() {
		for i, p := range flows {
			sent++
			if o := h.send(p); len(o.frames) != 1 || o.server() != servers[i] {
				t.Errorf("packet %d leaves as %x; its server is %x", sent, o.frames, servers[i])
			}
		}
	})
	if h.taken() == before {
		t.Error("no packet has taken the shortcut meanwhile")
	}
	h.wantCounted(sent)
}

// The interfaces change their table one after another. A reset on one must still end the slot on the other.
func TestResizingWhileAFlowChangesItsInterface(t *testing.T) {
	h := newHost(t)
	onEth := flowTo(vip4, 80, 1)
	onBond := onEth.with(func(p *packet) { p.tap = "port0" })
	missed := 0
	h.whileResizing(minSlotBits+1, func() {
		for _, ends := range [][2]packet{{onEth, onBond}, {onBond, onEth}} {
			h.send(ends[0].withFlags(tcpSYN))
			h.send(ends[0])
			h.send(ends[1].withFlags(tcpRST))
			if h.send(ends[0]).taken {
				missed++
			}
		}
	})
	if missed > 0 {
		t.Errorf("%d packets have taken the shortcut after a reset", missed)
	}
}

func TestInvalidationDoesNotEndASuspension(t *testing.T) {
	h, p := newHost(t), flowTo(vip4, 80, 1)
	h.connect(p)
	h.Shortcut.gate.suspend(true)
	h.Shortcut.Invalidate()
	if h.wantUsual("a packet during a suspension", p).server() == 0 {
		t.Error("the packet is lost")
	}
	h.Shortcut.gate.suspend(false)
	if h.send(p).taken {
		t.Error("a slot of the suspension is valid")
	}
	h.warm(p)
}

// A packet that is still on the usual path must not be overtaken, whichever table has seen it.
func TestResizingKeepsTheOrder(t *testing.T) {
	p, f := newStepper(t), flowTo(vip4, 80, 1)
	oldIngress, oldEgress := p.ingress, p.egress
	p.must(p.runner.resize(minSlotBits + resizeBits))
	p.load()
	arrive := func(n uint16) bool { return p.arrive(f.frame(n)) || p.run(oldIngress, f.frame(n), p.link, 0) }
	leave := func(n uint16) {
		p.run(p.egress, toServer(f.frame(n), 63), p.link, 0)
		p.run(oldEgress, toServer(f.frame(n), 63), p.link, 0)
	}
	p.run(oldIngress, f.frame(1), p.link, 0) // before the new program is attached
	arrive(2)
	leave(1)
	if arrive(3) {
		t.Error("packet 3 overtakes packet 2")
	}
	polltest.Until(t, "a packet takes the shortcut once all earlier ones have left", func() bool {
		arrive(4)
		leave(4)
		return arrive(5)
	})
}

//test:soak-kernel -steps 200000
func TestBothPathsAgreeWhileTheTableGrows(t *testing.T) {
	h, r := newHost(t), rand.New(rand.NewPCG(*seed, 1))
	meanwhile := rand.New(rand.NewPCG(*seed, 2)) // the number of its packets depends on the machine
	for bits := minSlotBits + 1; bits <= minSlotBits+2; bits++ {
		taken := 0
		h.whileResizing(bits, func() {
			if h.compareRandomPacket(meanwhile) {
				taken++
			}
		})
		t.Logf("%d packets were compared while the table grew to %d bits", taken, bits)
		h.comparePaths(r, *steps/4)
		h.serve()
		h.refresh()
	}
}

func TestFailedResizeKeepsTheTable(t *testing.T) {
	ignoresProbes := tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions { return w.End(tcfilter.Continue) })
	for name, fail := range map[string]func(*host) error{
		"no memory": func(h *host) error { return h.runner.resize(31) },
		"rejected programs": func(h *host) error {
			filtertest.DropCapabilities(h.T)
			return h.runner.resize(minSlotBits + 1)
		},
		"the egress does not run": func(h *host) error {
			return h.runner.filters.replace(programs{h.runner.filters.arriving, ignoresProbes}, h.runner.links.attached, h.runner.gate.suspend)
		},
		"the ingress does not run": func(h *host) error {
			return h.runner.filters.replace(programs{ignoresProbes, h.runner.filters.leaving}, h.runner.links.attached, h.runner.gate.suspend)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, p := newHost(t), flowTo(vip4, 80, 1)
			h.connect(p)
			table := h.runner.tables.slots
			if fail(h) == nil || h.runner.tables.slots != table {
				t.Fatal("the table is replaced")
			}
			h.compare(p, h.warm(p))
			h.crowd() // the programs use the table that the director reads
		})
	}
}

// Otherwise a flow could keep its slot in one table, although its reset has only passed the program of the other.
func TestShortcutIsSuspendedUntilAFailedResizeIsUndone(t *testing.T) {
	h := newHost(t)
	filters, old := h.runner.filters, h.runner.filters.programs
	ignoresProbes := tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions { return w.End(tcfilter.Continue) })
	var calls []bool
	err := filters.replace(programs{ignoresProbes, old.leaving}, h.runner.links.attached, func(suspended bool) {
		calls = append(calls, suspended)
		if filters.programs != old || len(filters.failed) > 0 {
			t.Errorf("suspend(%t) is called while not all interfaces have the old programs: %v", suspended, filters.failed)
		}
	})
	if err == nil || !slices.Equal(calls, []bool{true, false}) {
		t.Errorf("got the error %v and the calls %v, want an error, a suspension and its end", err, calls)
	}
}

func TestFailedResizeIsLoggedOnceAndRepeatedLater(t *testing.T) {
	h := newHost(t)
	h.runner.sizer.memory = func() int64 { return 1 << 40 }
	filtertest.DropCapabilities(t)
	var log strings.Builder
	for range 2 {
		h.runner.sizer.paused = 0
		h.crowd()
		before := boottime.Now()
		h.runner.fitSlots(slog.New(slog.NewTextHandler(&log, nil)))
		if h.runner.tables.slots.bits != minSlotBits || h.runner.sizer.paused < before+resizeInterval {
			t.Fatalf("%d bits, and the next attempt is due after %s", h.runner.tables.slots.bits, h.runner.sizer.paused-before)
		}
	}
	if strings.Count(log.String(), "level=WARN") != 1 {
		t.Errorf("log:\n%s", &log)
	}
}

// newGrownHost returns a host with a larger table. The test must close its runner.
func newGrownHost(t *testing.T) *host {
	h := newIdleHost(t)
	r, err := h.Shortcut.start()
	h.must(err)
	t.Cleanup(h.Shortcut.counters.Load().Close)
	h.runner = r
	h.serve()
	h.readTable()
	h.refresh()
	h.must(r.resize(minSlotBits + 1))
	return h
}

func TestStopReleasesALargeTable(t *testing.T) {
	h := newGrownHost(t)
	large, p := h.tableID(), flowTo(vip4, 80, 1)
	h.connect(p)
	h.Shortcut.stop(h.runner)
	h.wantReleased(large)
	if h.wantUsual("a packet after the stop", p).server() == 0 {
		t.Error("the packet is lost")
	}
	interfaces, err := tcfilter.Remove(tcfilter.ShortcutIngress)
	if err != nil || !slices.Contains(interfaces, "eth0") {
		t.Errorf("the programs that keep the counters are on %v: %v", interfaces, err)
	}
}

func TestNextProcessReleasesTheTableOfAKilledOne(t *testing.T) {
	h := newGrownHost(t)
	large := h.tableID()
	h.runner.close()
	t.Cleanup(New(h.Kernel.Kernel, true, slog.New(slog.DiscardHandler)).counters.Load().Close)
	h.wantReleased(large)
}
