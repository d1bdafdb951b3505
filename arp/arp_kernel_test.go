//go:build kernel

package arp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/lab/topology"
)

func TestMain(m *testing.M) {
	for _, module := range []string{"veth", "bridge", "ipv6"} {
		_ = exec.Command("modprobe", module).Run() // the module may be built in; otherwise the test reports what is missing
	}
	os.Exit(m.Run())
}

var bothFamilies = []netip.Addr{vip, netip.MustParseAddr("fd00::100")}

// newWorld creates hosts on one network. Host n has the addresses 10.0.0.n and fd00::n.
func newWorld(t *testing.T, names ...string) *topology.World {
	t.Helper()
	lan := topology.Network{Name: "lan", Subnets: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("fd00::/64")}}
	var hosts []topology.Host
	for i, name := range names {
		hosts = append(hosts, topology.Host{Name: name, Interfaces: []topology.Interface{{Network: "lan", Addresses: []netip.Prefix{
			netip.MustParsePrefix(fmt.Sprintf("10.0.0.%d/24", i+1)), netip.MustParsePrefix(fmt.Sprintf("fd00::%d/64", i+1)),
		}}}})
	}
	w, err := topology.New([]topology.Network{lan}, hosts, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	// The kernel reports the carrier of a new cable with a short delay.
	for _, m := range w.Machines() {
		for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
			var l netlink.Link
			do(t, m, func() (err error) {
				l, err = eth("eth0")
				return err
			})
			if linkOf(l.Attrs()).up {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s has no carrier", m.Name)
			}
		}
	}
	return w
}

// on runs fn in a thread of its own in the host's network namespace. The channel is closed when fn has returned.
func on(t *testing.T, m *topology.Machine, fn func()) <-chan struct{} {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so that the thread ends with the goroutine
		ns, err := netns.GetFromPath(m.Namespaces()["net"])
		if err != nil {
			t.Error(err)
			return
		}
		defer ns.Close()
		if err := netns.Set(ns); err != nil {
			t.Error(err)
			return
		}
		fn()
	}()
	return done
}

func do(t *testing.T, m *topology.Machine, fn func() error) {
	t.Helper()
	if err := m.Do(fn); err != nil {
		t.Fatal(err)
	}
}

func macOf(m *topology.Machine) frame.MAC { return frame.MAC(m.MACs[0]) }

func eth(name string) (netlink.Link, error) { return netlink.LinkByName(name) }

// give adds addr to eth0, without duplicate address detection.
func give(t *testing.T, m *topology.Machine, addr netip.Addr) {
	t.Helper()
	do(t, m, func() error {
		l, err := eth("eth0")
		if err != nil {
			return err
		}
		return netlink.AddrAdd(l, addrOf(addr))
	})
}

func addrOf(addr netip.Addr) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(addr.BitLen(), addr.BitLen())}, Flags: unix.IFA_F_NODAD}
}

// neighbour waits until the kernel's neighbour table has mac for addr.
func neighbour(t *testing.T, m *topology.Machine, addr netip.Addr, mac frame.MAC, within time.Duration) {
	t.Helper()
	var last string
	for deadline := time.Now().Add(within); time.Now().Before(deadline); time.Sleep(2 * time.Millisecond) {
		found := false
		do(t, m, func() error {
			l, err := eth("eth0")
			if err != nil {
				return err
			}
			list, err := netlink.NeighList(l.Attrs().Index, netlink.FAMILY_ALL)
			for _, n := range list {
				if a, _ := netip.AddrFromSlice(n.IP); a.Unmap() == addr {
					last = n.HardwareAddr.String()
					found = last == mac.String()
				}
			}
			return err
		})
		if found {
			return
		}
	}
	t.Fatalf("%s has %s at %q, want %s", m.Name, addr, last, mac)
}

// speak makes the host resolve addr.
func speak(t *testing.T, m *topology.Machine, addr netip.Addr) {
	t.Helper()
	do(t, m, func() error {
		c, err := net.Dial("udp", netip.AddrPortFrom(addr, 9).String())
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Write([]byte("x"))
		return err
	})
}

// announcer starts an Announcer on a host until the test ends.
func announcer(t *testing.T, m *topology.Machine, opts Options) *Announcer {
	t.Helper()
	a, err := NewAnnouncer(opts)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := on(t, m, func() {
		if err := a.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		cancel()
		<-done
	})
	return a
}

func TestAnnouncementUpdatesNeighbourTable(t *testing.T) {
	w := newWorld(t, "client", "first", "second")
	client, first, second := w.Machine("client"), w.Machine("first"), w.Machine("second")
	for _, addr := range bothFamilies {
		give(t, first, addr)
		speak(t, client, addr)
		neighbour(t, client, addr, macOf(first), 5*time.Second)
	}
	a := announcer(t, second, Options{})
	start := time.Now()
	if err := a.Set([]Claim{{"eth0", bothFamilies[0]}, {"eth0", bothFamilies[1]}}); err != nil {
		t.Fatal(err)
	}
	for _, addr := range bothFamilies {
		neighbour(t, client, addr, macOf(second), 5*time.Second)
	}
	t.Logf("both entries moved within %s", time.Since(start))
}

func TestGatewaysThatIgnoreAnnouncementsLearnTheAddress(t *testing.T) {
	for name, route := range map[string]string{
		"default":   "ip $0 route add default via ${1}1",
		"multipath": "ip $0 route add default nexthop via ${1}7 nexthop via ${1}1 nexthop via ${1}8",
		"rule":      "ip $0 route add default via ${1}7 && ip $0 route add default via ${1}1 table 9 && ip $0 rule add from $2 table 9",
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "gateway", "first", "second")
			gateway, first, second := w.Machine("gateway"), w.Machine("first"), w.Machine("second")
			a := announcer(t, second, Options{})
			for i, f := range []struct{ flag, subnet, ignore string }{
				{"-4", "10.0.0.", "ipv4/conf/eth0/drop_gratuitous_arp"},
				{"-6", "fd00::", "ipv6/conf/eth0/drop_unsolicited_na"},
			} {
				addr := bothFamilies[i]
				do(t, gateway, func() error { return os.WriteFile("/proc/sys/net/"+f.ignore, []byte("1"), 0) })
				do(t, second, exec.Command("sh", "-c", route, f.flag, f.subnet, addr.String()).Run)
				give(t, first, addr)
				speak(t, gateway, addr)
				neighbour(t, gateway, addr, macOf(first), 5*time.Second)
				give(t, second, addr)
				if err := a.Set([]Claim{{"eth0", addr}}); err != nil {
					t.Fatal(err)
				}
				neighbour(t, gateway, addr, macOf(second), 10*time.Second)
			}
		})
	}
}

func TestProbe(t *testing.T) {
	w := newWorld(t, "client", "first", "second", "third")
	client := w.Machine("client")
	probe := func(addr netip.Addr, p Prober, window time.Duration) (r Result) {
		t.Helper()
		<-on(t, client, func() {
			var err error
			if r, err = p.Probe(context.Background(), "eth0", addr, window); err != nil {
				t.Error(err)
			}
		})
		return r
	}
	macs := func(r Result) (out []string) {
		for _, a := range r.Answers {
			out = append(out, a.MAC.String())
		}
		slices.Sort(out)
		return out
	}
	for _, addr := range bothFamilies {
		start := time.Now()
		r := probe(addr, Prober{}, 300*time.Millisecond)
		if len(r.Answers) != 0 || r.Asked != 2 || time.Since(start) < 300*time.Millisecond {
			t.Errorf("%s is unused: %+v", addr, r)
		}
		give(t, w.Machine("first"), addr)
		give(t, w.Machine("second"), addr)
		r = probe(addr, Prober{Interval: 100 * time.Millisecond, Count: 4}, 3*time.Second) // long enough on a busy machine
		want := []string{macOf(w.Machine("first")).String(), macOf(w.Machine("second")).String()}
		if !slices.Equal(macs(r), want) || r.Asked != 4 {
			t.Fatalf("%s: got %+v, want the MACs %s", addr, r, want)
		}
		for _, a := range r.Answers {
			// A host does not respond to the first request for an IPv6 address while its kernel is still joining the multicast group.
			if a.Count < 3 || a.Count > 4 || a.Unasked != 0 || a.Last < 200*time.Millisecond || a.Last < a.First {
				t.Errorf("%s: got %+v", addr, a)
			}
		}
		if !r.Source.IsValid() {
			t.Errorf("%s: no source", addr)
		}
		// A third host announces the address without a request.
		c := announcer(t, w.Machine("third"), Options{})
		if err := c.Set([]Claim{{"eth0", addr}}); err != nil {
			t.Fatal(err)
		}
		r = probe(addr, Prober{}, 1500*time.Millisecond)
		i := slices.IndexFunc(r.Answers, func(a Answer) bool { return a.MAC == macOf(w.Machine("third")) })
		if i < 0 || r.Answers[i].Unasked == 0 || r.Answers[i].Unasked != r.Answers[i].Count {
			t.Errorf("%s: the third host's announcements: %+v", addr, r.Answers)
		}
		if err := c.Set(nil); err != nil {
			t.Fatal(err)
		}
	}
}

// A prober without an address of its own sends requests without a sender address.
func TestProbeWithoutSourceAddress(t *testing.T) {
	w := newWorld(t, "client", "first")
	client := w.Machine("client")
	do(t, client, func() error {
		l, err := eth("eth0")
		if err != nil {
			return err
		}
		list, err := netlink.AddrList(l, netlink.FAMILY_ALL)
		if err != nil {
			return err
		}
		for _, a := range list {
			if err := netlink.AddrDel(l, &a); err != nil {
				return err
			}
		}
		return nil
	})
	for _, addr := range []netip.Addr{netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("fd00::2")} {
		<-on(t, client, func() {
			r, err := new(Prober).Probe(context.Background(), "eth0", addr, 500*time.Millisecond)
			if err != nil || len(r.Answers) != 1 || r.Answers[0].MAC != macOf(w.Machine("first")) || r.Answers[0].Unasked != 0 || r.Source.IsValid() {
				t.Errorf("%s: %+v, %v", addr, r, err)
			}
		})
	}
}

func TestProbeErrorsAndCancel(t *testing.T) {
	w := newWorld(t, "client")
	<-on(t, w.Machine("client"), func() {
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(100*time.Millisecond, cancel)
		start := time.Now()
		if r, err := new(Prober).Probe(ctx, "eth0", vip, time.Hour); err != nil || r.Asked == 0 || time.Since(start) > 10*time.Second {
			t.Errorf("cancelled: %+v, %v after %s", r, err, time.Since(start))
		}
		for iface, want := range map[string]string{
			"eth9": `interface "eth9": no such network interface`,
			"lo":   `interface "lo": the interface is not an Ethernet interface`,
		} {
			if _, err := new(Prober).Probe(context.Background(), iface, vip, time.Second); err == nil || err.Error() != want {
				t.Errorf("%s: got %v, want %s", iface, err, want)
			}
		}
	})
}

// Link messages from the kernel: a cable is disconnected, and an interface is renamed, removed and recreated.
func TestAnnouncerFollowsTheInterface(t *testing.T) {
	w := newWorld(t, "client", "director")
	client, director := w.Machine("client"), w.Machine("director")
	macs := make(chan frame.MAC, 1000)
	ctx, cancel := context.WithCancel(context.Background())
	listening := on(t, client, func() {
		p := Prober{Interval: time.Hour, Notify: func(mac frame.MAC, _ frame.Kind, _ time.Duration) { macs <- mac }}
		if _, err := p.Probe(ctx, "eth0", vip, time.Hour); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		cancel()
		<-listening
	})
	errs := make(chan error, 100)
	expect := func(want error, before ...error) { // errors in before may be reported first
		t.Helper()
		select {
		case err := <-errs:
			// An announcement can fail before the announcer has been notified of the change.
			for slices.Contains(before, err) || want != nil && errors.As(err, new(unix.Errno)) {
				err = <-errs
			}
			if err != want {
				t.Fatalf("got %v, want %v", err, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%v was not reported", want)
		}
	}
	expectMAC := func(want frame.MAC) {
		t.Helper()
		for deadline := time.After(10 * time.Second); ; {
			select {
			case mac := <-macs:
				if mac == want {
					return
				}
			case <-deadline:
				t.Fatalf("%s has not announced", want)
			}
		}
	}
	a := announcer(t, director, Options{Refresh: time.Second, Notify: func(_ string, err error) { errs <- err }})
	if err := a.Set([]Claim{{"eth0", vip}}); err != nil {
		t.Fatal(err)
	}
	expectMAC(macOf(director))

	if err := w.Cut("director", "eth0"); err != nil {
		t.Fatal(err)
	}
	expect(errDown)
	if err := w.Restore("director", "eth0"); err != nil {
		t.Fatal(err)
	}
	expect(nil)
	expectMAC(macOf(director))

	change := func(from string, fn func(l netlink.Link) error) {
		t.Helper()
		do(t, director, func() error {
			l, err := eth(from)
			if err != nil {
				return err
			}
			return fn(l)
		})
	}
	change("eth0", netlink.LinkSetDown)
	expect(errDown)
	change("eth0", func(l netlink.Link) error { return netlink.LinkSetName(l, "lan0") })
	expect(errNoInterface)
	change("lan0", func(l netlink.Link) error { return netlink.LinkSetName(l, "eth0") })
	expect(errDown)
	other := frame.MAC{2, 9, 9, 9, 9, 9}
	change("eth0", func(l netlink.Link) error { return netlink.LinkSetHardwareAddr(l, other[:]) })
	change("eth0", netlink.LinkSetUp)
	expect(nil)
	expectMAC(other)
	change("eth0", netlink.LinkDel)
	expect(errNoInterface, errDown)
}

// The receiver must not learn from a request that its sender has the address.
func TestProbeDoesNotClaimOwnAddress(t *testing.T) {
	w := newWorld(t, "client", "first")
	client, first := w.Machine("client"), w.Machine("first")
	for _, addr := range bothFamilies {
		give(t, first, addr)
		speak(t, client, addr)
		neighbour(t, client, addr, macOf(first), 5*time.Second)
		<-on(t, first, func() {
			if r, err := new(Prober).Probe(context.Background(), "eth0", addr, 300*time.Millisecond); err != nil || len(r.Answers) != 0 {
				t.Errorf("%s: %+v, %v", addr, r, err)
			}
		})
		give(t, client, addr) // both hosts have the address now, and the client sends requests for it
		<-on(t, client, func() {
			r, err := new(Prober).Probe(context.Background(), "eth0", addr, 300*time.Millisecond)
			if err != nil || len(r.Answers) != 1 || r.Source == addr {
				t.Errorf("%s: %+v, %v", addr, r, err)
			}
		})
	}
}
