package probe

import (
	"context"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/dnat"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// firstUnprivileged is the lowest port that the kernel may choose as a source.
const firstUnprivileged = 1024

// attempt is a probe that a [Poller] runs.
type attempt struct {
	*healthcheck.Polled
	socket    socket
	serial    int32
	started   time.Time
	connected bool

	nat      *dnat.NAT // nil unless the probe goes to a VIP through a real server
	port     uint16    // the source port from nat
	freePort func()    // nil without nat

	exchange // of an HTTP check
}

// supports reports whether a probe needs nothing but a TCP connection. Probes through IPVS do: they capture packets and diagnose tunnels.
func (l *Poller) supports(p *healthcheck.Polled) bool {
	c, to := &p.Target.Check, p.Target.Place.To.Addr()
	switch {
	case l.prober.Socket != "" || l.prober.Greeter != nil:
		return false
	case !to.IsValid() || to.Is4In6() || to.Zone() != "" || c.Bind.IsValid() && (c.Bind.Is4() != to.Is4() || c.Bind.Zone() != ""):
		return false
	case p.Target.Place.Via.Addr.IsValid() && (p.Mark != 0 || l.prober.NAT == nil):
		return false
	}
	return c.Kind == checks.HTTP || (c.Kind == checks.TCP && c.Steps == "")
}

// Start implements [healthcheck.Poller]. After any error on this host, it leaves the probe to the Prober, which reports or avoids it.
func (l *Poller) Start(p *healthcheck.Polled) bool {
	if !l.supports(p) {
		return false
	}
	a := &attempt{Polled: p, started: time.Now()}
	if p.Target.Check.Kind == checks.HTTP && !a.prepareRequest() {
		return false
	}
	to, mark := p.Target.Place.To, p.Mark
	if via := p.Target.Place.Via.Addr; via.IsValid() {
		known := false
		if a.nat = l.prober.NAT.Open(); a.nat != nil {
			mark, known = a.nat.Known(to.Addr(), via)
		}
		if !known {
			return false
		}
		to = netip.AddrPortFrom(via, to.Port())
	}
	var errno unix.Errno
	if a.socket, errno = openSocket(to.Addr()); errno != 0 {
		return false
	}
	if !a.configure(to.Addr(), mark) || a.socket.connect(to) != 0 || l.watch(a) != 0 {
		l.release(a)
		return false
	}
	return true
}

// configure sets the mark and the source of the socket, like [wire.connect], and reports whether it has succeeded.
func (a *attempt) configure(to netip.Addr, mark uint32) bool {
	if mark != 0 && a.socket.setOption(unix.SOL_SOCKET, unix.SO_MARK, mark) != 0 {
		return false
	}
	if a.socket.limitHops(&a.Target.Place) != 0 {
		return false
	}
	from := a.Target.Check.Bind
	if a.nat == nil {
		if !from.IsValid() {
			return true
		}
		_ = a.socket.setOption(unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
		return a.socket.bind(netip.AddrPortFrom(from, 0)) == 0
	}
	switch {
	case from.IsValid():
	case to.Is4():
		from = netip.IPv4Unspecified()
	default:
		from = netip.IPv6Unspecified()
	}
	a.port, a.freePort = a.nat.TakePort()
	source := netip.AddrPortFrom(from, a.port)
	if a.Target.Check.Kind == checks.TCP && a.socket.bind(source) == 0 { // its reset leaves no TIME_WAIT that would block the port
		return true
	}
	_ = a.socket.setOption(unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	return a.socket.bind(source) == 0
}

// established processes the outcome of connecting, which may have been known for the time absent.
func (l *Poller) established(a *attempt, events uint32, absent time.Duration) {
	var errno unix.Errno
	if events&(unix.EPOLLERR|unix.EPOLLHUP) != 0 {
		errno = a.socket.pendingError()
		if a.Target.Check.Kind == checks.TCP && resetAfterAccept(errno) {
			errno = 0
		}
	}
	if (errno == 0 || errno == unix.ECONNREFUSED) && !l.reachedTarget(a, errno == 0) {
		l.release(a)
		l.hand(a, func(ctx context.Context) (int, error) { return l.prober.Probe(ctx, a.Target, a.Mark) })
		return
	}
	if errno != 0 {
		l.finish(a, healthcheck.AsConfigured, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", errno)})
		return
	}
	a.connected = true
	if a.Target.Check.Kind == checks.TCP {
		a.socket.resetOnClose() // see [wire.tcp]
		l.finish(a, healthcheck.AsConfigured, nil)
		return
	}
	a.Deadline = a.Deadline.Add(min(absent, time.Since(a.started))) // the server cannot respond before it has the request
	l.send(a, events)
}

// reachedTarget reports whether a connection was accepted or refused by its target. It was not if the NAT has missed its packets, or if
// the socket has connected to itself, which is possible if nothing listens on a local port.
func (l *Poller) reachedTarget(a *attempt, accepted bool) bool {
	to := a.Target.Place.To
	switch {
	case a.nat == nil:
		return !accepted || to.Port() < firstUnprivileged || a.socket.localAddr() != to
	case !accepted:
		return a.wire().changed(nil, unix.IPPROTO_TCP, a.port)
	}
	via := a.Target.Place.Via.Addr
	if source, ok := l.sources[via]; ok && !a.Target.Check.Bind.IsValid() &&
		a.nat.Done(unix.IPPROTO_TCP, netip.AddrPortFrom(source, a.port), to) {
		return true
	}
	if len(l.sources) >= spec.CheckMarks {
		clear(l.sources)
	}
	own := a.socket.localAddr()
	l.sources[via] = own.Addr()
	return a.nat.Done(unix.IPPROTO_TCP, own, to)
}

// wire returns the state of the attempt as the Prober has it.
func (a *attempt) wire() *wire {
	w := &wire{target: &a.Target, mark: a.Mark, nat: a.nat, progress: new(progress)}
	w.progress.connected.Store(a.connected)
	return w
}

// finish ends an attempt with the results of [wire.run].
func (l *Poller) finish(a *attempt, weight int, err error) {
	l.release(a)
	if a.Weight = weight; err != nil {
		a.Err = a.wire().result(context.Background(), err, nil)
	}
	l.ended = append(l.ended, a.Polled)
}

// hand makes the engine run the rest of an attempt in a goroutine.
func (l *Poller) hand(a *attempt, rest func(context.Context) (int, error)) {
	a.Resume = rest
	l.ended = append(l.ended, a.Polled)
}

// release closes the socket of an attempt.
func (l *Poller) release(a *attempt) {
	delete(l.running, a.serial)
	a.socket.close()
	if a.freePort != nil {
		a.freePort()
	}
}
