package probe

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// The reply to a probe that was sent by IPVS has a VIP of this host as its source, and belongs to no connection that the firewall knows. So
// after a probe without a reply, the next one also captures incoming packets, before they can be dropped.

// ears records the destinations that have not replied. The zero value is ready to use.
type ears struct {
	mu     sync.Mutex
	silent *map[spec.Place]bool // a pointer, so that a Prober remains comparable

	capture *capture // open while users > 0
	users   int
}

// maxSilent limits the number of records.
const maxSilent = 1 << 16

func (e *ears) wanted(p spec.Place) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.silent != nil && (*e.silent)[p]
}

func (e *ears) note(p spec.Place, silent bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.silent == nil {
		e.silent = &map[spec.Place]bool{}
	}
	if places := *e.silent; !silent {
		delete(places, p)
	} else if len(places) < maxSilent {
		places[p] = true
	}
}

// ear captures the replies to one probe.
type ear struct {
	capture *capture
	vip     netip.AddrPort
	flow    flow // zero until the probe has a source port
	ended   bool // a dial can outlast its probe
}

// listen returns an ear for replies from the port of a VIP, which the caller must release.
func (e *ears) listen(vip netip.AddrPort) (*ear, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.users == 0 {
		c, err := openCapture()
		if err != nil {
			return nil, err
		}
		e.capture = c
	}
	e.users++
	return &ear{capture: e.capture, vip: vip}, nil
}

// release ends an ear, and closes the capture after the last one.
func (e *ears) release(x *ear) {
	x.capture.mu.Lock()
	x.ended = true
	delete(x.capture.arrivals, x.flow)
	x.capture.mu.Unlock()

	e.mu.Lock()
	e.users--
	last := e.users == 0
	e.mu.Unlock()
	if last {
		_ = x.capture.file.Close() // blocks in the kernel
	}
}

// expect sets the source of the probe.
func (e *ear) expect(source netip.Addr, port uint16) {
	e.capture.mu.Lock()
	defer e.capture.mu.Unlock()
	if e.ended {
		return
	}
	delete(e.capture.arrivals, e.flow)
	e.flow = flow{vip: e.vip, local: netip.AddrPortFrom(source.Unmap().WithZone(""), port)}
	e.capture.expect(e.flow)
}

// received returns the interface on which a reply to the probe has arrived, or "".
func (e *ear) received() string {
	c := e.capture
	_ = c.raw.Control(func(fd uintptr) { c.read(fd) }) // the reader may lag behind
	c.mu.Lock()
	index := c.arrivals[e.flow]
	c.mu.Unlock()
	if i, err := net.InterfaceByIndex(index); err == nil {
		return i.Name
	}
	return ""
}

// from returns a source port that identifies the probe.
func (e *ear) from(source netip.Addr) uint16 {
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0)))
	if err != nil {
		return 0
	}
	defer l.Close()
	port := uint16(l.Addr().(*net.TCPAddr).Port)
	e.expect(source, port)
	return port
}

// why explains why a reply that arrived on an interface was dropped.
func (e *ear) why(dev string) error {
	set := func(key string) string {
		var most string
		for _, name := range []string{"all", dev} {
			b, _ := os.ReadFile("/proc/sys/net/ipv4/conf/" + name + "/" + key)
			most = max(most, strings.TrimSpace(string(b)))
		}
		return most
	}
	vip := e.vip.Addr()
	fix := "accept it earlier: iptables -I INPUT -s " + vip.String() + " -j ACCEPT"
	switch {
	case vip.Is6():
		fix = "accept it earlier: ip6tables -I INPUT -s " + vip.String() + " -j ACCEPT, and with firewalld IPv6_rpfilter=no"
	case set("accept_local") == "0":
		return fmt.Errorf("a reply arrived on %s and was dropped: set net.ipv4.conf.%s.accept_local=1", dev, dev)
	case set("rp_filter") == "1" && !hostaddr.Has(hostaddr.On(dev), vip):
		return fmt.Errorf("a reply arrived on %s and was dropped: set net.ipv4.conf.%s.rp_filter=2", dev, dev)
	}
	return fmt.Errorf("a reply arrived on %s and was dropped by this host's firewall as INVALID; %s", dev, fix)
}
