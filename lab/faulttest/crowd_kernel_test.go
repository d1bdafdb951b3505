//go:build kernel

package faulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	crowdPort = 80
	// crowdPatience is how long a new client waits for a response. It ends before the first SYN is retransmitted.
	crowdPatience = 900 * time.Millisecond
	// lastRequestPatience is how long the open connections have for a response when the crowd stops.
	lastRequestPatience = 4 * time.Second
)

// crowdNetwork has the addresses of the clients. The host named client is their router.
var crowdNetwork = &net.IPNet{IP: net.IP{10, 77, 0, 0}, Mask: net.CIDRMask(16, 32)}

// crowd is living traffic: clients arrive at random times from many addresses, stay for one request or for many seconds, and return.
type crowd struct {
	c    *cluster
	stop func() // returns when all visits have ended

	mu     sync.Mutex // guards visits and their fields
	visits []*visit
}

// visit is a connection of the crowd whose first request has succeeded or failed.
type visit struct {
	began  time.Duration
	served bool
	broken bool // after the first response
}

// serveCrowd runs an echo server for the crowd. It stops with the host or when it is closed, and then also closes its connections.
func (h *host) serveCrowd() net.Listener { return h.serveEcho("tcp4", crowdPort) }

func (h *host) serveEcho(network string, port uint16) (l net.Listener) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	h.c.must(h.machine.Do(func() (err error) {
		l, err = config.Listen(h.c.ctx, network, fmt.Sprint(":", port))
		return err
	}))
	h.listeners = append(h.listeners, l)
	go func() {
		ctx, cancel := context.WithCancel(h.c.ctx)
		defer cancel()
		context.AfterFunc(ctx, func() { _ = l.Close() })
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				_, _ = io.CopyBuffer(struct{ io.Writer }{conn}, struct{ io.Reader }{conn}, make([]byte, 16)) // without the pipes of splice
			}()
		}
	}()
	return l
}

// routeToCrowd adds the route to the clients on the current host.
func (c *cluster) routeToCrowd() error {
	return netlink.RouteReplace(&netlink.Route{Dst: crowdNetwork, Gw: c.client().Host.Interfaces[0].Addresses[0].Addr().AsSlice()})
}

// addCrowdAddresses lets the client use any address of crowdNetwork.
func (c *cluster) addCrowdAddresses() {
	c.must(c.client().Do(func() error {
		const loopback = 1
		return errors.Join(os.WriteFile("/proc/sys/net/ipv4/conf/all/arp_announce", []byte("2"), 0), netlink.RouteReplace(&netlink.Route{
			Dst: crowdNetwork, LinkIndex: loopback, Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL, Scope: netlink.SCOPE_HOST}))
	}))
}

// startCrowd starts a mean number of clients per second. The seed determines their times, addresses and stays. Without targets, they
// use crowdPort of the IPv4 VIP.
func (c *cluster) startCrowd(seed uint64, rate float64, targets ...target) *crowd {
	c.addCrowdAddresses()
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	w := &crowd{c: c, stop: func() { cancel(); running.Wait() }}
	c.t.Cleanup(w.stop)
	running.Go(func() {
		rng := rand.New(rand.NewPCG(seed, 77))
		var known []netip.Addr
		for next := time.Now(); wakeup.Sleep(ctx, time.Until(next)); next = next.Add(exponential(rng, 1/rate)) {
			from := netip.AddrFrom4([4]byte{10, 77, byte(rng.IntN(250)), byte(1 + rng.IntN(250))})
			if len(known) > 0 && rng.IntN(2) == 0 {
				from = pick(rng, known)
			}
			known = append(known, from)
			var stay, pause time.Duration
			if rng.IntN(4) == 0 {
				stay, pause = exponential(rng, 8), busyInterval+exponential(rng, 2)
			}
			to := target{vip: vip, port: crowdPort}
			if len(targets) > 0 {
				to, stay, pause = pick(rng, targets), min(stay, maxStay), min(pause, maxStay/2)
			}
			running.Go(func() { w.visit(ctx, from, to, stay, pause) })
		}
	})
	return w
}

func exponential(rng *rand.Rand, meanSeconds float64) time.Duration {
	return time.Duration(rng.ExpFloat64() * meanSeconds * float64(time.Second))
}

// visit sends a request, and then one after each pause until its stay or ctx ends.
func (w *crowd) visit(ctx context.Context, from netip.Addr, to target, stay, pause time.Duration) {
	v := &visit{began: w.c.log.now()}
	conn, err := to.dial(w.c, from)
	if err == nil {
		defer conn.Close()
		err = errors.Join(conn.SetDeadline(time.Now().Add(crowdPatience)), exchange(conn), conn.SetDeadline(time.Time{}))
		defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now().Add(lastRequestPatience)) })()
	}
	v.served = err == nil
	w.mu.Lock()
	w.visits = append(w.visits, v)
	w.mu.Unlock()
	for err == nil && ctx.Err() == nil && w.c.log.now() < v.began+stay {
		wakeup.Sleep(ctx, pause)
		err = exchange(conn)
	}
	if err != nil {
		w.c.log.logf("crowd", "began at %.2f, served: %t: %v", v.began.Seconds(), v.served, err)
		tcp, _ := conn.(*net.TCPConn)
		reset(tcp)
		w.mu.Lock()
		defer w.mu.Unlock()
		v.broken = v.served && !to.udp // nothing retransmits a datagram
	}
}

func exchange(conn net.Conn) error {
	b := []byte{0}
	_, err := conn.Write(b)
	if err == nil {
		_, err = conn.Read(b)
	}
	return err
}

// damage is what the crowd has suffered.
type damage struct {
	outage                  time.Duration // from each client that was not served to the next client
	clients, failed, broken int
}

// damageSince counts the clients that have arrived since a time, and all broken connections.
func (w *crowd) damageSince(since time.Duration) damage {
	return w.damageIn(span{since, w.c.log.now()})
}

func (w *crowd) damageIn(period span) (d damage) {
	w.mu.Lock()
	defer w.mu.Unlock()
	slices.SortFunc(w.visits, func(a, b *visit) int { return cmp.Compare(a.began, b.began) })
	for i, v := range w.visits {
		if v.broken {
			d.broken++
		}
		if v.began < period.begin || v.began >= period.end {
			continue
		}
		d.clients++
		if !v.served {
			d.failed++
			d.outage += w.visits[min(i+1, len(w.visits)-1)].began - v.began
		}
	}
	return d
}

// checkServed returns an error unless all clients of the last seconds were served.
func (w *crowd) checkServed(context.Context) error {
	if d := w.damageSince(w.c.log.now() - 2*time.Second); d.failed > 0 || d.clients == 0 {
		return fmt.Errorf("%d of %d clients have failed", d.failed, d.clients)
	}
	return nil
}
