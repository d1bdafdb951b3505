package sessions

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv6"

	"github.com/drover-lb/drover/internal/host/hostaddr"
)

const (
	// discoverEvery is the interval in which a speaker sends router advertisements and solicits the address of an unnumbered router.
	discoverEvery = 5 * time.Second
	// discoverFirst is the interval until the router is found.
	discoverFirst = time.Second
	// discoveredFor is how long a router that no longer responds is preferred to another one on the same interface.
	discoveredFor = 30 * time.Second

	ndpHopLimit = 255 // RFC 4861, section 6.1.2: packets with other values are ignored
)

// discovery finds the link-local address of the router on an interface. FRR learns ours from router advertisements in the same way.
type discovery struct {
	link  string
	ctx   context.Context // canceled to end the discovery
	close func()

	mu     sync.Mutex // guards the fields below
	router netip.Addr
	heard  time.Time
	err    error
}

func discover(link string) *discovery {
	d := &discovery{link: link}
	d.ctx, d.close = context.WithCancel(context.Background())
	go d.run()
	return d
}

// found returns the router's address, or an error if it is unknown.
func (d *discovery) found() (netip.Addr, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.router.IsValid():
		return d.router, nil
	case d.err != nil:
		return d.router, d.err
	}
	return d.router, fmt.Errorf("no router answers on %s: it must have IPv6 there, and send router advertisements or answer a ping to ff02::2", d.link)
}

func (d *discovery) run() {
	for {
		err := d.exchange()
		d.mu.Lock()
		d.err = err
		d.mu.Unlock()
		select {
		case <-d.ctx.Done():
			return
		case <-time.After(discoverFirst): // the interface may come back
		}
	}
}

// exchange advertises this host and processes packets from routers, until an error occurs or the discovery ends.
func (d *discovery) exchange() error {
	link, err := hostaddr.Interface(d.link)
	if err != nil {
		return fmt.Errorf("interface %s does not exist", d.link)
	}
	c, err := icmp.ListenPacket("ip6:ipv6-icmp", "::")
	if err != nil {
		return fmt.Errorf("failed to open a socket for ICMPv6 on %s: %w", d.link, err)
	}
	defer c.Close()
	p := c.IPv6PacketConn()
	var filter ipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(ipv6.ICMPTypeRouterAdvertisement)
	filter.Accept(ipv6.ICMPTypeEchoReply)
	for _, set := range []func() error{
		func() error { return p.SetICMPFilter(&filter) },
		func() error { return p.SetControlMessage(ipv6.FlagInterface|ipv6.FlagHopLimit, true) },
		func() error { return p.SetMulticastInterface(link) },
		func() error { return p.SetMulticastHopLimit(ndpHopLimit) },
		func() error { return p.SetMulticastLoopback(false) },
	} {
		if err := set(); err != nil {
			return fmt.Errorf("failed to look for a router on %s: %w", d.link, err)
		}
	}
	defer context.AfterFunc(d.ctx, func() { c.Close() })()
	b := make([]byte, 1500)
	var next time.Time
	for {
		if time.Now().After(next) {
			if err := d.send(p, link); err != nil {
				return err
			}
			next = time.Now().Add(d.pause())
		}
		if err := p.SetReadDeadline(next); err != nil {
			return err
		}
		n, control, from, err := p.ReadFrom(b)
		if err, ok := err.(net.Error); ok && err.Timeout() {
			continue
		}
		if err != nil {
			return err
		}
		if n > 0 && control != nil && control.IfIndex == link.Index {
			d.note(from)
		}
	}
}

func (d *discovery) pause() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.router.IsValid() {
		return discoverEvery
	}
	return discoverFirst
}

// send advertises this host with a router lifetime of 0, so that it does not become a default router, and pings all routers.
func (d *discovery) send(p *ipv6.PacketConn, link *net.Interface) error {
	advertisement := make([]byte, 12) // RFC 4861, section 4.2, with a router lifetime of 0
	ping := &icmp.Message{Type: ipv6.ICMPTypeEchoRequest, Body: &icmp.Echo{ID: link.Index, Seq: 1}}
	for to, m := range map[string]*icmp.Message{
		"ff02::1": {Type: ipv6.ICMPTypeRouterAdvertisement, Body: &icmp.RawBody{Data: append(advertisement, sourceAddress(link)...)}},
		"ff02::2": ping,
	} {
		b, err := m.Marshal(nil)
		if err != nil {
			return err
		}
		if _, err := p.WriteTo(b, nil, &net.IPAddr{IP: net.ParseIP(to), Zone: link.Name}); err != nil {
			return fmt.Errorf("failed to look for a router on %s: %w", d.link, err)
		}
	}
	return nil
}

// sourceAddress returns the option with the hardware address of the sender (RFC 4861, section 4.6.1).
func sourceAddress(link *net.Interface) []byte {
	if len(link.HardwareAddr) != 6 {
		return nil
	}
	return append([]byte{1, 1}, link.HardwareAddr...)
}

// note records a packet from a router.
func (d *discovery) note(from net.Addr) {
	at, ok := from.(*net.IPAddr)
	if !ok {
		return
	}
	a, ok := netip.AddrFromSlice(at.IP)
	if a = a.Unmap(); !ok || !a.IsLinkLocalUnicast() {
		return
	}
	a = a.WithZone(d.link)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.router.IsValid() || d.router == a || time.Since(d.heard) > discoveredFor {
		d.router, d.heard = a, time.Now()
	}
}
