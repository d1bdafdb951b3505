package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/dnat"
)

// portTries is the number of attempts to find a port that is not used by another program or in TIME_WAIT.
const portTries = 20

// prepare prepares the path to the VIP through the specific real server before the probe. Errors of package health do not affect the state
// of the server.
func (w *wire) prepare() error {
	if w.nat == nil {
		return &healthcheck.TableError{Why: errors.New("this prober has no NAT")}
	}
	began := time.Now()
	_, err := w.nat.Through(w.target.Place.To.Addr(), w.target.Place.Via.Addr)
	switch {
	case errors.Is(err, dnat.ErrNot):
		return &healthcheck.TableError{Why: err}
	case errors.Is(err, unix.EAGAIN), time.Since(began) > w.target.Check.Timeout/10:
		return healthcheck.ErrNotAsked // filters were installed, and possibly a module loaded, which must not count as response time
	}
	return err
}

// through connects to the VIP through the specific real server, with [dnat.NAT]: the host sees a connection to the real server's own
// address.
func (w *wire) through(ctx context.Context, network string) (net.Conn, error) {
	for again := false; ; again = true {
		mark, err := w.nat.Through(w.target.Place.To.Addr(), w.target.Place.Via.Addr)
		if err != nil {
			return nil, err
		}
		c, port, err := w.fromPort(ctx, network, mark)
		replied := err == nil || errors.Is(err, unix.ECONNREFUSED) || resetAfterAccept(err)
		if network == "udp" || !replied || w.changed(c, unix.IPPROTO_TCP, port) {
			return c, err // for a datagram this is known when the reply arrives
		}
		if c != nil {
			c.Close()
		}
		if again {
			return nil, w.untouched()
		}
		w.nat.Forget(w.target.Place.Via.Addr)
	}
}

// changed reports whether packets from a port were sent to the VIP; c is nil if the connection was refused or reset. If a reply has come
// from another address, the route has changed, or the filter or the mark was removed.
func (w *wire) changed(c net.Conn, protocol uint8, port uint16) bool {
	if c != nil {
		return w.nat.Done(protocol, w.own(c), w.target.Place.To)
	}
	own, err := w.source()
	return err == nil && w.nat.Done(protocol, netip.AddrPortFrom(own, port), w.target.Place.To)
}

// own returns the local address of a connection.
func (w *wire) own(c net.Conn) netip.AddrPort {
	own, _ := netip.ParseAddrPort(c.LocalAddr().String())
	return netip.AddrPortFrom(own.Addr().Unmap(), own.Port())
}

func (w *wire) untouched() error {
	return &healthcheck.TableError{Why: fmt.Errorf("packets to %s do not pass the filter of the checks, or have lost their mark",
		w.target.Place.Via.Addr)}
}

// fromPort connects to the real server from a port that no other probe uses.
func (w *wire) fromPort(ctx context.Context, network string, mark uint32) (c net.Conn, port uint16, err error) {
	marked := *w
	marked.mark, marked.reuse = mark, network == "tcp"
	d := net.Dialer{KeepAlive: -1, FallbackDelay: -1, Control: marked.control}
	to := netip.AddrPortFrom(w.target.Place.Via.Addr, w.target.Place.To.Port()).String()
	for range portTries {
		port, done := w.nat.TakePort()
		from := netip.AddrPortFrom(w.target.Check.Bind, port)
		if network == "tcp" {
			d.LocalAddr = net.TCPAddrFromAddrPort(from)
		} else {
			d.LocalAddr = net.UDPAddrFromAddrPort(from)
		}
		if c, err = d.DialContext(ctx, network, to); err == nil {
			return &portConn{Conn: c, port: port, done: sync.OnceFunc(done)}, port, nil
		}
		done()
		if !errors.Is(err, unix.EADDRINUSE) && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return nil, port, err
		}
	}
	return nil, 0, err
}

// portConn releases its port when it is closed.
type portConn struct {
	net.Conn
	port uint16
	done func()
}

// Close implements [net.Conn].
func (c *portConn) Close() error {
	defer c.done()
	return c.Conn.Close()
}

// SetLinger calls [net.TCPConn.SetLinger].
func (c *portConn) SetLinger(sec int) error { return c.Conn.(*net.TCPConn).SetLinger(sec) }
