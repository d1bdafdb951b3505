//go:build kernel

package fence

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

func TestMain(m *testing.M) {
	for _, module := range []string{"veth", "dummy", "ipv6", "sch_ingress", "cls_bpf"} {
		if out, err := exec.Command("modprobe", module).CombinedOutput(); err != nil {
			panic("modprobe " + module + ": " + string(out))
		}
	}
	os.Exit(m.Run())
}

var (
	vip4  = netip.MustParseAddr("192.0.2.10")
	vip6  = netip.MustParseAddr("2001:db8::10")
	own4  = netip.MustParseAddr("192.0.2.1")
	own6  = netip.MustParseAddr("2001:db8::1")
	other = netip.MustParseAddr("192.0.2.20") // of another group
	all   = map[netip.Addr]string{vip4: "web", vip6: "web", other: "mail"}
)

// pair consists of the namespace of a director, which contains the test's thread, and the namespace of a client, connected by a cable. The director
// answers datagrams to all of its addresses.
type pair struct {
	t      *testing.T
	client netns.NsHandle
	here   netns.NsHandle
	h      *netlink.Handle // of the client
	conns  map[netip.Addr]*net.UDPConn

	sendErr error // of the newest datagram
}

const port = 7000

func newPair(t *testing.T) *pair {
	t.Helper()
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	p := &pair{t: t, conns: make(map[netip.Addr]*net.UDPConn)}
	var err error
	if p.client, err = netns.New(); err != nil {
		t.Fatal(err)
	}
	if p.here, err = netns.New(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.client.Close(); p.here.Close() })
	if p.h, err = netlink.NewHandleAt(p.client); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.h.Close)
	p.cable()
	lo, err := netlink.LinkByName("lo")
	if err := errors.Join(err, netlink.LinkSetUp(lo)); err != nil {
		t.Fatal(err)
	}
	s, err := net.ListenUDP("udp", &net.UDPAddr{Port: port})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	rc, err := s.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	// Replies come from the address of the request.
	rc.Control(func(fd uintptr) {
		err = errors.Join(unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1), unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1))
	})
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		b, oob := make([]byte, 100), make([]byte, 200)
		for {
			n, oobn, _, from, err := s.ReadMsgUDP(b, oob)
			if err != nil {
				return
			}
			_, _, _ = s.WriteMsgUDP(b[:n], oob[:oobn], from)
		}
	}()
	return p
}

// cable creates the interface eth0 on both ends with its addresses, and waits until both ends carry packets. The client's sockets are recreated.
func (p *pair) cable() {
	p.t.Helper()
	for a, c := range p.conns {
		c.Close()
		delete(p.conns, a)
	}
	err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth0", PeerNamespace: netlink.NsFd(p.client)})
	if err != nil {
		p.t.Fatal(err)
	}
	set := func(h *netlink.Handle, addrs ...netip.Addr) {
		l, err := h.LinkByName("eth0")
		if err != nil {
			p.t.Fatal(err)
		}
		errs := []error{h.LinkSetUp(l)}
		for _, a := range addrs {
			bits := 24
			if a.Is6() {
				bits = 64
			}
			errs = append(errs, h.AddrAdd(l, &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(bits, a.BitLen())}, Flags: unix.IFA_F_NODAD}))
		}
		if err := errors.Join(errs...); err != nil {
			p.t.Fatal(err)
		}
	}
	h, err := netlink.NewHandle()
	if err != nil {
		p.t.Fatal(err)
	}
	defer h.Close()
	set(h, own4, own6, vip4, vip6, other)
	set(p.h, netip.MustParseAddr("192.0.2.99"), netip.MustParseAddr("2001:db8::99"))
	for name, ns := range map[string]netns.NsHandle{"director": p.here, "client": p.client} {
		p.running(name, ns)
	}
}

// running waits until the kernel reports eth0 as operational: a new interface transmits up to a second after it has a carrier (linkwatch_schedule_work()
// in net/core/link_watch.c).
func (p *pair) running(name string, ns netns.NsHandle) {
	p.t.Helper()
	updates, done := make(chan netlink.LinkUpdate), make(chan struct{})
	defer func() {
		close(done)
		go func() { // until the subscription has noticed
			for range updates {
			}
		}()
	}()
	if err := netlink.LinkSubscribeWithOptions(updates, done, netlink.LinkSubscribeOptions{Namespace: &ns, ListExisting: true}); err != nil {
		close(updates)
		p.t.Fatal(err)
	}
	timeout := time.After(time.Minute) // it needs the kernel's RTNL lock, which the end of other namespaces may hold
	for {
		select {
		case u, ok := <-updates:
			if !ok {
				p.t.Fatalf("%s: no news of eth0\n%s", name, p.state())
			}
			if u.Attrs().Name == "eth0" && u.Attrs().OperState == netlink.OperUp {
				return
			}
		case <-timeout:
			p.t.Fatalf("%s: eth0 is not operational\n%s", name, p.state())
		}
	}
}

func (p *pair) open(opts Options) *Fence {
	p.t.Helper()
	f, err := Open(opts)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { f.Close() })
	return f
}

// conn returns the client's socket for an address.
func (p *pair) conn(a netip.Addr) *net.UDPConn {
	p.t.Helper()
	if c := p.conns[a]; c != nil {
		return c
	}
	if err := netns.Set(p.client); err != nil {
		p.t.Fatal(err)
	}
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, port)))
	if err := errors.Join(err, netns.Set(p.here)); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { c.Close() })
	p.conns[a] = c
	return c
}

// forget makes the client resolve the link-layer address of a again.
func (p *pair) forget(a netip.Addr) {
	p.t.Helper()
	l, err := p.h.LinkByName("eth0")
	if err != nil {
		p.t.Fatal(err)
	}
	family := netlink.FAMILY_V4
	if a.Is6() {
		family = netlink.FAMILY_V6
	}
	list, err := p.h.NeighList(l.Attrs().Index, family)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, n := range list {
		if n.IP.Equal(a.AsSlice()) {
			if err := p.h.NeighDel(&n); err != nil && !errors.Is(err, unix.ENOENT) {
				p.t.Fatal(err)
			}
		}
	}
}

// answers reports whether a reply from a arrives before the timeout, or before until returns true.
func (p *pair) answers(a netip.Addr, within time.Duration, until func() bool) bool {
	p.t.Helper()
	c := p.conn(a)
	word := fmt.Sprint(time.Now().UnixNano())
	b := make([]byte, 100)
	for end := time.Now().Add(within); time.Now().Before(end); {
		if _, p.sendErr = c.Write([]byte(word)); errors.Is(p.sendErr, unix.EBADF) {
			p.t.Fatal(p.sendErr) // other errors belong to an earlier datagram
		}
		_ = c.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		for {
			n, err := c.Read(b)
			if err != nil {
				break
			}
			if string(b[:n]) == word {
				return true
			}
		}
		if until != nil && until() {
			return false
		}
	}
	return false
}

const (
	patience = 10 * time.Second       // for an answer, or for the kernel's asking for a link address, once a second
	quiet    = 250 * time.Millisecond // time without a reply where no dropped packets are counted
)

// want checks which addresses reply, with and without entries in the client's neighbour table.
func (p *pair) want(f *Fence, what string, addrs map[netip.Addr]bool) {
	p.t.Helper()
	for a, yes := range addrs {
		for _, forget := range []bool{false, true} {
			if forget {
				p.forget(a)
			}
			within, dropped := patience, func() bool { return false }
			switch {
			case yes:
			case f == nil:
				within = quiet
			default:
				before, _ := f.Silenced(all[a])
				dropped = func() bool {
					after, _ := f.Silenced(all[a])
					return after > before
				}
			}
			if got := p.answers(a, within, dropped); got != yes {
				p.t.Errorf("%s: %s answers: %t (forgotten %t)\n%s", what, a, got, forget, p.state())
			}
			if !yes && f != nil && !dropped() {
				p.t.Errorf("%s: %s: nothing was dropped (forgotten %t)\n%s", what, a, forget, p.state())
			}
		}
	}
}

// state describes both ends.
func (p *pair) state() string {
	here, err := netlink.NewHandle()
	if err != nil {
		return err.Error()
	}
	defer here.Close()
	var out strings.Builder
	fmt.Fprintln(&out, "newest datagram:", p.sendErr)
	for _, ns := range []netns.NsHandle{p.here, p.client} {
		var info unix.Stat_t
		err := unix.Fstat(int(ns), &info)
		fmt.Fprintln(&out, "namespace", info.Ino, err)
	}
	for name, h := range map[string]*netlink.Handle{"director": here, "client": p.h} {
		l, err := h.LinkByName("eth0")
		if err != nil {
			fmt.Fprintln(&out, name, err)
			continue
		}
		fmt.Fprintln(&out, name, l.Attrs().Index, l.Attrs().HardwareAddr, l.Attrs().Flags, l.Attrs().OperState)
		addrs, _ := h.AddrList(l, netlink.FAMILY_ALL)
		fmt.Fprintln(&out, "  addresses", addrs)
		neighs, _ := h.NeighList(l.Attrs().Index, netlink.FAMILY_ALL)
		for _, n := range neighs {
			fmt.Fprintf(&out, "  neighbour %s state %#x\n", n.String(), n.State)
		}
	}
	return out.String()
}

func set(t *testing.T, f *Fence) {
	t.Helper()
	if err := f.Set([]string{"eth0"}, all); err != nil {
		t.Fatal(err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

//test:essential
func TestLease(t *testing.T) {
	p := newPair(t)
	p.want(nil, "no fence", map[netip.Addr]bool{vip4: true, vip6: true, own4: true, own6: true, other: true})
	f := p.open(Options{})
	t.Logf("clock: %s", f.Clock())
	set(t, f)
	silent := map[netip.Addr]bool{vip4: false, vip6: false, own4: true, own6: true}
	p.want(f, "new", silent)
	must(t, f.Extend("web", Now()+time.Hour))
	p.want(f, "extended", map[netip.Addr]bool{vip4: true, vip6: true, own4: true, own6: true, other: false})
	must(t, f.Extend("mail", Now()+time.Hour))
	must(t, f.Extend("web", Now()-1))
	p.want(f, "deadline passed", map[netip.Addr]bool{vip4: false, vip6: false, own4: true, own6: true, other: true})
	must(t, f.Extend("web", Now()+time.Hour))
	p.want(f, "extended again", map[netip.Addr]bool{vip4: true, vip6: true})
	must(t, f.Drop("web"))
	p.want(f, "dropped", silent)
	must(t, f.Lift("web"))
	p.want(f, "lifted", map[netip.Addr]bool{vip4: true, vip6: true})

	// The deadline passes without a call.
	until := Now() + 2*time.Second
	must(t, f.Extend("web", until))
	p.want(f, "for two seconds", map[netip.Addr]bool{vip4: true})
	for Now() <= until {
		p.answers(own4, time.Millisecond, nil)
	}
	p.want(f, "after two seconds", silent)

	must(t, f.Set([]string{"eth0"}, map[netip.Addr]string{other: "mail"}))
	p.want(f, "let go", map[netip.Addr]bool{vip4: true, vip6: true, other: true})
	set(t, f)
	p.want(f, "guarded again", silent)
	must(t, f.Close())
	p.want(nil, "closed", map[netip.Addr]bool{vip4: true, vip6: true, own4: true, own6: true, other: true})
	if q := qdiscs(t); q != 0 {
		t.Errorf("%d clsact disciplines left", q)
	}
	if err := f.Repair(); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("repair after close: %v", err)
	}
}

// A holder in mode priority reports its deadline once, possibly long before its group gets an address.
func TestFirstAddressOfAGroup(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{Hold: time.Hour, Relay: time.Millisecond})
	onlyMail := map[netip.Addr]string{vip4: "mail", other: "mail"}
	for _, tt := range []struct {
		name    string
		prepare func() error
		answers bool
	}{
		{"endless lease", func() error { return f.Extend("web", math.MaxInt64) }, true},
		{"lease", func() error { return f.Extend("web", Now()+time.Hour) }, true},
		{"expired lease", func() error { return f.Extend("web", Now()-time.Second) }, false},
		{"dropped", func() error { return f.Drop("web") }, false},
		{"lifted", func() error { return f.Lift("web") }, false},
	} {
		must(t, tt.prepare())
		for _, when := range []string{"first address", "first address again"} {
			must(t, f.Set([]string{"eth0"}, onlyMail))
			set(t, f) // vip4 moves from another group, vip6 is new
			p.want(f, tt.name+", "+when, map[netip.Addr]bool{vip4: tt.answers, vip6: tt.answers, other: false})
		}
	}
}

// vanish opens a connection to an address, removes it from the director's TCP stack, and returns the client's end.
func (p *pair) vanish(l *net.TCPListener, a netip.Addr) *net.TCPConn {
	p.t.Helper()
	must(p.t, netns.Set(p.client))
	c, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(netip.AddrPortFrom(a, port)))
	must(p.t, errors.Join(err, netns.Set(p.here)))
	p.t.Cleanup(func() { c.Close() })
	s, err := l.AcceptTCP()
	must(p.t, err)
	rc, err := s.SyscallConn()
	must(p.t, err)
	// A socket in repair mode is closed without sending a packet (tcp_close() in net/ipv4/tcp.c).
	must(p.t, rc.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1) }))
	must(p.t, errors.Join(err, s.Close()))
	return c
}

// Only resets for unknown connections are suppressed, and only for a while.
func TestHush(t *testing.T) {
	p := newPair(t)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	must(t, err)
	defer l.Close()
	f := p.open(Options{})
	set(t, f)
	must(t, f.Extend("web", Now()+time.Hour))
	must(t, f.Extend("mail", Now()+time.Hour))

	guarded := map[netip.Addr]*net.TCPConn{vip4: p.vanish(l, vip4), vip6: p.vanish(l, vip6)}
	read := func(c *net.TCPConn, within time.Duration) error {
		must(t, c.SetReadDeadline(time.Now().Add(within)))
		_, err := c.Read(make([]byte, 1))
		return err
	}
	must(t, f.Hush("web", time.Hour))
	must(t, f.Extend("web", Now()+time.Hour)) // as with each renewal of the lease
	for a, c := range guarded {
		if _, err := c.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if err := read(c, quiet); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s, hushed: %v", a, err)
		}
	}
	for _, a := range []netip.Addr{own4, other} {
		c := p.vanish(l, a)
		_, err := c.Write([]byte("x"))
		must(t, err)
		if err := read(c, patience); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("%s, not of the hushed group: %v", a, err)
		}
	}
	must(t, netns.Set(p.client))
	d := net.Dialer{Timeout: patience}
	_, err = d.Dial("tcp", netip.AddrPortFrom(vip4, port+1).String())
	must(t, netns.Set(p.here))
	if !errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("new connection to a closed port, hushed: %v", err)
	}
	must(t, f.Hush("web", 0))
	for a, c := range guarded { // it has sent again
		if err := read(c, 3*patience); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("%s, no longer hushed: %v", a, err)
		}
	}
	must(t, f.Hush("web", time.Hour))
	must(t, f.Drop("web"))
	must(t, f.Lift("web"))
	c := p.vanish(l, vip4)
	_, err = c.Write([]byte("x"))
	must(t, err)
	if err := read(c, quiet); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("hushed, dropped and lifted: %v", err)
	}
	must(t, f.Hush("web", 0))
	if err := read(c, 3*patience); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("lifted, and no longer hushed: %v", err)
	}
}

// A former holder must not refuse the clients that have yet to learn of the new one. Its own connections can still be aborted.
func TestHushWithoutALease(t *testing.T) {
	p := newPair(t)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	must(t, err)
	defer l.Close()
	f := p.open(Options{})
	set(t, f)
	dial := func(a netip.Addr, port uint16, within time.Duration) (net.Conn, error) {
		must(t, netns.Set(p.client))
		defer func() { must(t, netns.Set(p.here)) }()
		return net.DialTimeout("tcp", netip.AddrPortFrom(a, port).String(), within)
	}
	for _, a := range []netip.Addr{vip4, vip6} {
		must(t, errors.Join(f.Lift("web"), f.Hush("web", 0)))
		if _, err := dial(a, port+1, patience); !errors.Is(err, unix.ECONNREFUSED) {
			t.Errorf("%s, not hushed: %v", a, err)
		}
		must(t, f.Hush("web", time.Hour))
		c, err := dial(a, port, patience)
		must(t, err)
		defer c.Close()
		s, err := l.AcceptTCP()
		must(t, err)
		must(t, errors.Join(s.SetLinger(0), s.Close(), c.SetReadDeadline(time.Now().Add(patience))))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("%s, aborted by the server: %v", a, err)
		}
		if _, err := dial(a, port+1, quiet); !os.IsTimeout(err) {
			t.Errorf("%s, lifted: %v", a, err)
		}
		must(t, f.Relay("web", time.Hour))
		if _, err := dial(a, port+1, quiet); !os.IsTimeout(err) {
			t.Errorf("%s, relayed: %v", a, err)
		}
	}
}

// Once the addresses are certainly off the interfaces, packets for them are meant for a real server on this host.
func TestHold(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{Hold: time.Minute})
	set(t, f)
	must(t, f.Extend("web", Now()-time.Second))
	p.want(f, "held", map[netip.Addr]bool{vip4: false, vip6: false})
	must(t, f.Extend("web", Now()-time.Minute))
	p.want(f, "lapsed", map[netip.Addr]bool{vip4: true, vip6: true})
}

// A longer hold also applies to deadlines that are already set; a shorter one is ignored.
func TestSetHold(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{Hold: time.Minute})
	set(t, f)
	must(t, f.Extend("web", Now()-2*time.Minute))
	must(t, f.Drop("mail"))
	p.want(f, "lapsed", map[netip.Addr]bool{vip4: true, vip6: true, other: false})
	must(t, f.SetHold(time.Hour))
	p.want(f, "held for an hour", map[netip.Addr]bool{vip4: false, vip6: false, other: false})
	must(t, f.SetHold(time.Second))
	p.want(f, "not shortened", map[netip.Addr]bool{vip4: false, other: false})
	must(t, f.Extend("web", Now()-time.Minute))
	p.want(f, "a new deadline", map[netip.Addr]bool{vip4: false})
	must(t, f.Extend("web", Now()-time.Hour))
	p.want(f, "lapsed after an hour", map[netip.Addr]bool{vip4: true})
	must(t, f.SetHold(0))
	p.want(f, "for ever", map[netip.Addr]bool{vip4: false})
	must(t, f.SetHold(time.Hour))
	must(t, f.Extend("web", 1))
	p.want(f, "still for ever", map[netip.Addr]bool{vip4: false})
	if err := f.SetHold(-1); err == nil {
		t.Error("a negative hold is taken")
	}
}

// Killing a process only closes its file descriptors.
//
//test:essential
func TestKilledProcessKeepsFencing(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{})
	set(t, f)
	until := Now() + time.Second
	must(t, f.Extend("web", until))
	p.want(f, "before", map[netip.Addr]bool{vip4: true})
	f.mu.Lock()
	f.release()
	f.mu.Unlock()
	for Now() <= until {
		p.answers(own4, time.Millisecond, nil)
	}
	p.want(nil, "after", map[netip.Addr]bool{vip4: false, vip6: false, own4: true})

	next := p.open(Options{})
	set(t, next)
	if n := count(t); n != 1 {
		t.Errorf("%d filters", n)
	}
	p.want(next, "successor", map[netip.Addr]bool{vip4: false, own4: true})
	must(t, next.Extend("web", Now()+time.Hour))
	p.want(next, "successor extended", map[netip.Addr]bool{vip4: true, vip6: true})
	must(t, next.Close())
	if n := count(t); n != 0 {
		t.Errorf("%d filters left", n)
	}
}

// A successor without a fence removes the filters of a killed process, and no others.
func TestRemove(t *testing.T) {
	p := newPair(t)
	must(t, Remove(nil)) // of nothing
	f := p.open(Options{})
	must(t, f.Set([]string{"eth0", "lo"}, all))
	l, err := netlink.LinkByName("eth0")
	must(t, err)
	passAll, err := tcfilter.Mark(nil, 0).Load("other", true)
	must(t, err)
	defer passAll.Close()
	for _, a := range []netlink.FilterAttrs{{Handle: 1, Priority: 1}, {Handle: tcfilter.FenceIngress.Handle, Priority: 2}} {
		a.Parent = netlink.HANDLE_MIN_INGRESS
		filtertest.AddTC(t, l, passAll.Program, tcfilter.FenceIngress.Name, a)
	}
	f.mu.Lock()
	f.release()
	f.mu.Unlock()
	p.want(nil, "left behind", map[netip.Addr]bool{vip4: false, vip6: false, own4: true})
	var logs strings.Builder
	must(t, Remove(slog.New(slog.NewTextHandler(&logs, nil))))
	p.want(nil, "removed", map[netip.Addr]bool{vip4: true, vip6: true, own4: true})
	if n := count(t); n != 2 {
		t.Errorf("%d filters of others, want 2", n)
	}
	if n := strings.Count(logs.String(), "interface="); n != 2 || !strings.Contains(logs.String(), "interface=eth0") {
		t.Errorf("log:\n%s", logs.String())
	}
	logs.Reset()
	must(t, Remove(slog.New(slog.NewTextHandler(&logs, nil))))
	if logs.Len() > 0 {
		t.Errorf("removed twice:\n%s", logs.String())
	}
}

func TestOtherFiltersAreUnchanged(t *testing.T) {
	p := newPair(t)
	l, err := netlink.LinkByName("eth0")
	must(t, err)
	filtertest.AcceptWithTC(t, l)
	f := p.open(Options{})
	set(t, f)
	p.want(f, "guarded", map[netip.Addr]bool{vip4: false, own4: true})
	must(t, f.Close())
	if q, n := qdiscs(t), count(t); q != 1 || n != 1 {
		t.Errorf("%d disciplines, %d filters", q, n)
	}
	p.want(nil, "closed", map[netip.Addr]bool{vip4: true})
}

// The fence outlives its process also next to a program that accepts every packet.
func TestProgramThatAcceptsAll(t *testing.T) {
	foreigners := map[string]func(filtertest.T, netlink.Link){"tcx": filtertest.AcceptWithTCX, "tc": filtertest.AcceptWithTC}
	for name, foreign := range foreigners {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			f := p.open(Options{})
			if f.Err() == nil {
				t.Error("no error before the fence is attached")
			}
			set(t, f)
			l, err := netlink.LinkByName("eth0")
			must(t, err)
			foreign(t, l)
			repaired := make(chan error)
			go func() { repaired <- f.Repair() }() // in another namespace
			must(t, errors.Join(<-repaired, f.Err()))
			p.want(f, "repaired", map[netip.Addr]bool{vip4: false, vip6: false, own4: true})
			f.mu.Lock()
			f.release()
			f.mu.Unlock()
			p.want(nil, "killed", map[netip.Addr]bool{vip4: false})
		})
	}
}

func TestRepair(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{})
	set(t, f)
	l, err := netlink.LinkByName("eth0")
	must(t, err)
	must(t, netlink.QdiscDel(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}}))
	must(t, Remove(nil)) // tcx programs do not depend on the discipline
	p.want(nil, "removed by somebody", map[netip.Addr]bool{vip4: true})
	must(t, f.Repair())
	p.want(f, "repaired", map[netip.Addr]bool{vip4: false, own4: true})
	must(t, f.Repair())
	if n := count(t); n != 1 {
		t.Errorf("%d filters", n)
	}

	must(t, netlink.LinkDel(l))
	if err := f.Repair(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the interface: %v", err)
	}
	p.cable()
	p.want(nil, "made anew", map[netip.Addr]bool{vip4: true})
	must(t, f.Repair())
	p.want(f, "repaired", map[netip.Addr]bool{vip4: false, own4: true})
	must(t, f.Set([]string{"lo"}, all))
	p.want(nil, "another interface", map[netip.Addr]bool{vip4: true})
}

func TestBounds(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{})
	for i := range MaxGroups {
		must(t, f.Drop(fmt.Sprint(i)))
	}
	if err := f.Drop("one more"); err == nil || err.Error() != `no room to guard group "one more": at most 1024 groups` {
		t.Errorf("error %v", err)
	}
	set(t, f) // forgets those that guard nothing
	set(t, f)
	must(t, f.Drop("one more"))
	if _, err := Open(Options{Hold: -1}); err == nil {
		t.Error("a negative hold is taken")
	}
}

// qdiscs and count return the number of disciplines and filters at eth0's ingress.
func qdiscs(t *testing.T) (n int) {
	t.Helper()
	l, err := netlink.LinkByName("eth0")
	must(t, err)
	list, err := netlink.QdiscList(l)
	must(t, err)
	for _, q := range list {
		if q.Type() == "clsact" {
			n++
		}
	}
	return n
}

func count(t *testing.T) int {
	t.Helper()
	l, err := netlink.LinkByName("eth0")
	must(t, err)
	list, err := netlink.FilterList(l, netlink.HANDLE_MIN_INGRESS)
	must(t, err)
	return len(list)
}

// Neighbours that know the address can still reach it for a while, but new requests for it are not answered.
func TestRelay(t *testing.T) {
	p := newPair(t)
	f := p.open(Options{Relay: time.Hour})
	set(t, f)
	must(t, f.Extend("web", Now()+time.Hour))
	if !p.answers(vip4, patience, nil) {
		t.Fatalf("%s does not answer\n%s", vip4, p.state())
	}
	must(t, f.Extend("web", Now()-time.Minute))
	if !p.answers(vip4, patience, nil) {
		t.Errorf("%s does not answer right after its deadline\n%s", vip4, p.state())
	}
	for _, a := range []netip.Addr{vip4, vip6} {
		must(t, f.Extend("web", Now()+time.Hour))
		if !p.answers(a, patience, nil) {
			t.Fatalf("%s does not answer\n%s", a, p.state())
		}
		must(t, f.Relay("web", time.Hour))
		if !p.answers(a, patience, nil) {
			t.Errorf("%s does not answer who knows where it is\n%s", a, p.state())
		}
		p.forget(a)
		before, _ := f.Silenced("web")
		dropped := func() bool { n, _ := f.Silenced("web"); return n > before }
		if p.answers(a, patience, dropped) || !dropped() {
			t.Errorf("%s answers a neighbour that must resolve it\n%s", a, p.state())
		}
		must(t, f.Extend("web", Now()+time.Hour))
		if !p.answers(a, patience, nil) {
			t.Errorf("%s, extended again, does not answer\n%s", a, p.state())
		}
		must(t, f.Relay("web", 0))
		before, _ = f.Silenced("web")
		if p.answers(a, patience, dropped) || !dropped() {
			t.Errorf("%s answers when its time is up\n%s", a, p.state())
		}
	}
}

func TestHushEndsBeforeTheStallIfTheProcessRuns(t *testing.T) {
	p := newPair(t)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	must(t, err)
	defer func() { _ = l.Close() }()
	f := p.open(Options{Stall: time.Hour})
	set(t, f)
	must(t, f.Lift("web"))
	c, began := p.vanish(l, vip4), time.Now()
	must(t, f.Hush("web", quiet/4))
	must(t, f.Hush("web", quiet)) // the end of the first must not affect it
	must(t, c.SetDeadline(time.Now().Add(3*patience)))
	_, err = c.Write([]byte("x"))
	must(t, err)
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) || time.Since(began) < quiet {
		t.Errorf("got %v after %v, want a reset after at least %v", err, time.Since(began), quiet)
	}
}
