//go:build kernel

package shortcut

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/cli/dropin"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/controller/shortcut/counters"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

// serverOf returns the real server of the service web to which a packet went.
func serverOf(o outcome) ipvs.Destination {
	return realServer(fmt.Sprintf("10.0.0.%x", o.server()), 80, 1)
}

func TestOwnChangesApplyAtOnce(t *testing.T) {
	h := newHost(t)
	p := flowTo(vip4, 80, 1)
	h.must(errors.Join(h.Apply(t.Context(), []ipvs.Command{ipvs.DelDest(web, serverOf(h.connect(p)).DestKey)})...))
	if o := h.send(p); o.server() != 0 {
		t.Errorf("a removed server gets %x", o.frames)
	}

	backup := ipvs.Daemon{Role: ipvs.Backup, Interface: "eth0", Group: netip.MustParseAddr("224.0.0.81"), Port: 8848, SyncID: 1}
	h.must(h.StartDaemon(t.Context(), backup))
	t.Cleanup(func() { _ = h.StopDaemon(context.Background(), ipvs.Backup) })
	p = flowTo(vip4, 81, 2)
	other := map[byte]string{0x13: "10.0.20.14:81", 0x14: "10.0.1.13:81"}[h.connect(p).server()]
	moved := ipvs.Synced{Forward: ipvs.DirectRoute, Connection: ipvs.Connection{Protocol: ipvs.TCP, Client: p.from, Virtual: p.to,
		Destination: netip.MustParseAddrPort(other), State: "ESTABLISHED", Expires: time.Minute}}
	h.must(h.Tell(t.Context(), backup, []ipvs.Synced{moved}, true))
	if h.send(p).taken {
		t.Error("a corrected connection takes the shortcut")
	}
}

func TestOtherChangesApplyWithinASecond(t *testing.T) {
	h := newHost(t)
	removed, readdressed, dropped := flowTo(vip4, 80, 1), flowTo(vip6, 80, 1), flowTo(vip4, 8000, 2)
	server := serverOf(h.connect(removed))
	address := fmt.Sprintf("fd00::%x", h.connect(readdressed).server())
	h.connect(dropped)
	h.must(errors.Join(h.Client.Apply(t.Context(), []ipvs.Command{ipvs.DelDest(web, server.DestKey)})...))
	h.ip("neighbour replace " + address + " lladdr 02:00:00:00:00:99 dev eth0")
	h.must(os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("1"), 0))
	h.ip("route add 198.18.0.2 via 10.0.1.13")
	flows := map[byte][]packet{0: {removed, dropped}, 0x99: {readdressed}}
	for changed := time.Now(); time.Since(changed) <= time.Second; time.Sleep(10 * time.Millisecond) {
		for _, p := range slices.Concat(flows[0], flows[0x99]) {
			h.send(p) // must not prolong its slot
		}
	}
	for want, list := range flows {
		for _, p := range list {
			if got := h.send(p).server(); got != want {
				t.Errorf("%s goes to %x, want %x", p.to, got, want)
			}
		}
	}
	h.refresh()
	if got := h.warm(readdressed).server(); got != 0x99 {
		t.Errorf("the shortcut sends to %x", got)
	}
}

func TestObstacles(t *testing.T) {
	tcp, udp := flowTo(vip4, 80, 1), flowTo(vip4, 80, 1).with(overUDP)
	timeouts := func(t ipvs.Timeouts) func(*host) { return func(h *host) { h.must(h.SetTimeouts(h.Context(), t)) } }
	for _, tc := range []struct {
		want          string
		cause         func(*host)
		usual, others packet
	}{
		{"a timeout of TCP", timeouts(ipvs.Timeouts{TCPFin: 29 * time.Second, UDP: 30 * time.Second}), tcp, udp},
		{"the timeout of UDP", timeouts(ipvs.Timeouts{TCP: 30 * time.Second, UDP: 29 * time.Second}), udp, tcp},
		{"the persistence of", func(h *host) {
			h.change(ipvs.SetService(ipvs.Service{Key: web, Scheduler: "rr", Flags: ipvs.Persistent, Timeout: 29, Netmask: 32}))
		}, tcp, udp},
		{"has the hardware address of", func(h *host) { h.ip("neighbour replace 10.0.0.12 lladdr 02:00:00:00:00:11 dev eth0") },
			tcp, flowTo(vip6, 80, 1)},
		{"", func(h *host) { // by another program
			s := ipvs.Service{Key: h.file.Spec.Services[1].Key, Scheduler: "rr", Flags: ipvs.OnePacket, Netmask: 32}
			s.Protocol, s.Port = ipvs.UDP, 80
			h.must(errors.Join(h.Client.Apply(h.Context(), []ipvs.Command{ipvs.SetService(s)})...))
		}, udp, tcp},
	} {
		t.Run(tc.want, func(t *testing.T) {
			h := newHost(t)
			h.connect(tc.usual)
			tc.cause(h)
			if got := strings.Join(h.refresh().Obstacles, "; "); !strings.Contains(got, tc.want) {
				t.Errorf("obstacles: %s", got)
			}
			if h.wantUsual("the packet", tc.usual).server() == 0 {
				t.Error("the packet is lost")
			}
			h.connect(tc.others)
		})
	}
}

// With the kernel's defaults, a connection is sent to the standby with its third packet, which IPVS might never see.
func TestSyncByPackets(t *testing.T) {
	h := newHost(t)
	p := flowTo(vip4, 80, 1)
	h.connect(p)
	h.must(h.StartDaemon(t.Context(), ipvs.Daemon{Role: ipvs.Master, Interface: "eth0"}))
	t.Cleanup(func() { _ = h.StopDaemon(context.Background(), ipvs.Master) })
	for _, tc := range []struct {
		refresh, threshold string
		usable             bool
	}{{"0", "3 50", false}, {"10", "3 50", false}, {"0", "0 0", false}, {"10", "0 0", true}} {
		h.must(os.WriteFile("/proc/sys/net/ipv4/vs/sync_refresh_period", []byte(tc.refresh), 0))
		h.must(os.WriteFile("/proc/sys/net/ipv4/vs/sync_threshold", []byte(tc.threshold), 0))
		if st := h.refresh(); (len(st.Obstacles) == 0) != tc.usable {
			t.Errorf("%+v: %v", tc, st.Obstacles)
		}
		if !tc.usable {
			h.wantUsual("a packet", p)
		}
	}
	h.warm(p)
}

// IPVS spares connections with more than 8 packets, of which it would miss most.
func TestDropEntry(t *testing.T) {
	h := newHost(t)
	p := flowTo(vip4, 80, 1)
	h.connect(p)
	h.must(os.WriteFile("/proc/sys/net/ipv4/vs/drop_entry", []byte("1"), 0))
	if got := strings.Join(h.refresh().Obstacles, "; "); !strings.Contains(got, "drop_entry") {
		t.Errorf("obstacles: %s", got)
	}
	h.wantUsual("a packet", p)
}

func TestTrackedConnections(t *testing.T) {
	h := newHost(t)
	const setting = "/proc/sys/net/ipv4/vs/conntrack"
	if _, err := os.Stat(setting); err != nil {
		t.Skip("this kernel's IPVS cannot report to connection tracking")
	}
	for _, p := range []packet{flowTo(vip4, 80, 1), flowTo(vip6, 80, 1), flowTo(vip4, 80, 1).with(overUDP)} {
		h.connect(p)
		h.must(os.WriteFile(setting, []byte("1"), 0))
		if got := h.refresh().Obstacles; len(got) != 1 || !strings.Contains(got[0], "net.ipv4.vs.conntrack") {
			t.Errorf("obstacles: %q", got)
		}
		if h.wantUsual("a packet", p).server() == 0 {
			t.Error("the packet is lost")
		}
		h.must(os.WriteFile(setting, []byte("0"), 0))
		h.refresh()
	}
}

func TestStaleNeighboursOnOtherInterfaces(t *testing.T) {
	h := newHost(t)
	for _, other := range []string{"eth1", "eth0.10", "eth0.20", "bond0"} {
		h.ip(fmt.Sprintf("neighbour add 10.0.0.11 lladdr 02:00:00:00:00:11 dev %s nud stale\n"+
			"neighbour add 10.0.0.12 lladdr 02:00:00:00:00:12 dev %[1]s nud stale", other))
	}
	h.refresh()
	h.connect(flowTo(vip4, 80, 1))
	h.connect(flowTo(vip4, 80, 2))
}

func TestServiceForAllPorts(t *testing.T) {
	h := newHost(t)
	all := ipvs.Service{Key: ipvs.Key{Family: ipvs.IPv6, Protocol: ipvs.TCP, Addr: vip6}, Scheduler: "rr", Flags: ipvs.Persistent,
		Timeout: 60, Netmask: 128}
	h.file.Spec.Services[0].Key = all.Key // so that taken counts it
	h.change(ipvs.NewService(all), ipvs.NewDest(all.Key, realServer("fd00::11", 0, 1)))
	h.refresh()
	p := flowTo(vip6, 4711, 1)
	h.send(p.withFlags(tcpSYN))
	h.wantUsual("a service that shares its VIP", p)
	one := all.Key
	one.Port = 80
	h.change(ipvs.DelService(one))
	h.refresh()
	h.compare(p, h.warm(p))
}

// wantCounted waits until the service web and the sum of its real servers have some packets of 44 bytes. Before Linux 6.2, that takes 2 s.
func (h *host) wantCounted(packets uint64) {
	h.Helper()
	polltest.Until(h, fmt.Sprint(packets, " packets are counted"), func() bool {
		listing, err := h.Services(h.Context())
		h.must(err)
		s := listing[slices.IndexFunc(listing, func(s ipvs.ServiceEntry) bool { return s.Key == web })]
		a, b := s.Destinations[0].Stats, s.Destinations[1].Stats
		got := []uint64{s.Stats.InPackets, a.InPackets + b.InPackets, s.Stats.InBytes, a.InBytes + b.InBytes}
		return slices.Equal(got, []uint64{packets, packets, 44 * packets, 44 * packets})
	})
	out := h.ipvsadm("-Ln", "-t", "10.0.0.100:80", "--stats", "--exact")
	if fields := strings.Fields(strings.Split(out, "\n")[2]); fields[3] != fmt.Sprint(packets) {
		h.Errorf("want %d packets:\n%s", packets, out)
	}
}

func (h *host) ipvsadm(args ...string) string {
	h.Helper()
	var out bytes.Buffer
	if dropin.Run(append([]string{"ipvsadm"}, args...), nil, &out, &out) != 0 {
		h.Fatal(&out)
	}
	return out.String()
}

func TestCounters(t *testing.T) {
	h := newHost(t)
	p := flowTo(vip4, 80, 1)
	// burst returns the number of packets that it has sent.
	burst := func() uint64 {
		before := h.sent
		h.connect(p)
		for range 100 {
			h.send(p)
		}
		return uint64(h.sent - before)
	}
	sent := burst()
	h.wantCounted(sent)
	if st := h.refresh(); st.Packets != sent || st.Taken != h.taken() {
		t.Errorf("%+v after %d packets, %d on the shortcut", st, sent, h.taken())
	}

	t.Log("the next process, after a kill")
	h.Shortcut = New(h.Kernel.Kernel, true, slog.New(slog.DiscardHandler))
	h.wantCounted(sent)
	h.start()
	h.wantCounted(sent + burst())

	for name, zero := range map[string]func(){
		"the director": func() { h.change(ipvs.Zero(web)) },
		"the drop-in":  func() { h.ipvsadm("-Z") },
		"the original": func() {
			h.must(errors.Join(h.Client.Apply(t.Context(), []ipvs.Command{ipvs.ZeroAll()})...))
			h.refresh()
		},
	} {
		t.Log("zero by", name)
		zero()
		h.wantCounted(0)
		h.wantCounted(burst())
	}
	polltest.Until(t, "the rate includes the shortcut", func() bool {
		burst()
		h.refresh()
		listed, err := h.Client.Service(t.Context(), web)
		h.must(err)
		with := []ipvs.ServiceEntry{listed}
		c := counters.Find()
		defer c.Close()
		c.BeginListing().Add(with)
		return with[0].Stats.InPPS > listed.Stats.InPPS && with[0].Stats.InBPS > listed.Stats.InBPS
	})
}

func TestMoreServersThanRoom(t *testing.T) {
	h := newHost(t)
	key := func(i int) counters.Key { return counters.Key{Service: ipvs.Key{FWMark: uint32(i)}} }
	var keys []counters.Key
	for i := range counters.Capacity {
		keys = append(keys, key(i+1))
	}
	indices := h.runner.tables.counters.Assign(keys)
	distinct := slices.Compact(slices.Sorted(slices.Values(indices)))
	if last := slices.Index(indices, 0); last != counters.Capacity-1 || len(distinct) != len(keys) {
		t.Fatalf("the first key without an index is number %d, or indices repeat", last)
	}
	h.runner.routed = routing{} // as after a change of the services, the only other cause of Assign
	h.refresh()                 // takes indices back
	h.connect(flowTo(vip4, 80, 1))
	h.wantCounted(uint64(h.sent))
}

// run runs the shortcut of an idle host in its namespace, and returns a function for the last status.
func (h *host) run(prepare func()) (status func() *Status, stop func()) {
	ns, err := netns.Get()
	h.must(err)
	var last atomic.Pointer[Status]
	return last.Load, runtest.Start(h, func(ctx context.Context) error {
		runtime.LockOSThread()
		if err := errors.Join(netns.Set(ns), ns.Close()); err != nil {
			return err
		}
		prepare()
		h.Shortcut.Run(ctx, last.Store)
		return nil
	})
}

func TestLifecycle(t *testing.T) {
	h := newIdleHost(t)
	status, stop := h.run(func() {})
	attached := func() []string {
		interfaces, err := tcfilter.Remove(tcfilter.ShortcutIngress, tcfilter.ShortcutEgress)
		h.must(err)
		return interfaces
	}
	turn := func(on bool) {
		next := *h.file
		next.Director.Shortcut, h.file = on, &next
		h.readTable()
		polltest.Until(t, "the status follows the file", func() bool { return (status() != nil) == on })
	}
	h.serve()
	turn(true)
	p := flowTo(vip4, 80, 1)
	h.send(p.withFlags(tcpSYN))
	polltest.Until(t, "the status counts packets", func() bool { h.send(p); return status().Taken > 0 })
	turn(false)
	if interfaces := attached(); interfaces != nil || h.send(p).server() == 0 {
		t.Errorf("turned off: filters on %v, or the packet is lost", interfaces)
	}
	h.wantCounted(uint64(h.sent))
	turn(true)
	h.Shortcut.SetTable(h.file, plan.State{}) // on_stop: release
	stop()
	if interfaces := attached(); interfaces != nil {
		t.Errorf("stopped: filters on %v", interfaces)
	}
}

func TestWithoutCapabilities(t *testing.T) {
	h := newIdleHost(t)
	h.serve()
	h.readTable()
	status, _ := h.run(func() { filtertest.DropCapabilities(t) })
	polltest.Until(t, "a status", func() bool { return status() != nil })
	p := flowTo(vip4, 80, 1)
	h.send(p.withFlags(tcpSYN))
	const want = "the daemon lacks the capability CAP_PERFMON; add it to its unit or container"
	if got := strings.Join(status().Obstacles, "; "); got != want || h.send(p).server() == 0 {
		t.Errorf("obstacles: %s; or the packet is lost", got)
	}
}

func TestLinkWithoutEthernet(t *testing.T) {
	h := newHost(t)
	h.ip("tuntap add tun0 mode tun")
	next := *h.file
	next.Director.Interface, h.file = "tun0", &next
	h.readTable()
	if got := h.refresh().Obstacles; !slices.Equal(got, []string{"interface tun0 is not Ethernet"}) {
		t.Error(got)
	}
}
