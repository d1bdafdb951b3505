package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/dnat"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/host/exhausted"
	"github.com/drover-lb/drover/internal/phrase"
)

// Prober runs probes. The zero value is ready to use.
type Prober struct {
	// NAT provides the NAT for probes to VIPs through real servers. If it is nil, these probes use IPVS with firewall marks.
	NAT NATs
	// Greeter provides the first bytes of each connection, such as a PROXY protocol header; nil for none.
	Greeter Greeter
	// Socket is the path of the Unix socket that is checked instead of the address of the target; "" for TCP.
	Socket   string
	ears     ears
	refusals refusals
}

// Greeter provides the first bytes of a connection.
type Greeter interface {
	Greeting(from, to netip.AddrPort) []byte
}

// NATs provides the NAT for checks, and opens it on first use.
type NATs interface {
	// Open returns the NAT; nil if this host does not support it.
	Open() *dnat.NAT
}

var _ healthcheck.Prober = (*Prober)(nil)

// Probe implements [healthcheck.Prober].
func (p *Prober) Probe(ctx context.Context, t healthcheck.Target, mark uint32) (weight int, err error) {
	w := wire{target: &t, mark: mark, greeter: p.Greeter, socket: p.Socket, progress: new(progress)}
	weight = healthcheck.AsConfigured
	if t.Check.Kind == spec.CheckTunnel && !w.tunnelled() {
		return weight, nil // a server without a tunnel, or a standby, which cannot send through one
	}
	byIPVS := t.Place.Via.Addr.IsValid() && mark != 0
	if byIPVS && p.ears.wanted(t.Place) {
		if e, lerr := p.ears.listen(t.Place.To); lerr == nil { // if this fails, the error has less detail
			w.ear = e
			defer p.ears.release(e)
		}
	}
	if t.Place.Via.Addr.IsValid() && mark == 0 {
		if p.NAT != nil {
			w.nat = p.NAT.Open()
		}
		if err := w.prepare(); err != nil {
			return weight, err
		}
	}
	blameTunnel := w.watchTunnel(ctx)
	weight, err = w.run(ctx)
	if t.Check.Kind == checks.UDP && t.Check.ReplyOptional {
		silent := errors.Is(err, errSilence)
		err = p.refusals.filter(t, err, time.Now())
		if silent && err == nil {
			healthcheck.SetReply(ctx, healthcheck.NoReply)
		}
	}
	tunnelErr := blameTunnel(err)
	var table *healthcheck.TableError
	if errors.As(err, &table) {
		return weight, table
	}
	if byIPVS {
		p.ears.note(t.Place, late(ctx, err))
	}
	if err == nil {
		return weight, nil
	}
	return weight, w.result(ctx, err, tunnelErr)
}

// result returns the result of a probe that ended with err. tunnelErr is the result of [wire.watchTunnel].
func (w *wire) result(ctx context.Context, err, tunnelErr error) error {
	c := &w.target.Check
	err = hideSecrets(err, c)
	dropped := ""                                                       // the interface on which this host has dropped a reply
	if w.ear != nil && late(ctx, err) && !w.progress.connected.Load() { // after a handshake, replies evidently get through
		dropped = w.ear.received()
	}
	var proven *healthcheck.ReplyError
	switch {
	case c.Kind == spec.CheckTunnel && (dropped != "" || c.ReplyOptional && !errors.As(tunnelErr, &proven)):
		return nil // the tunnel works, or the server's firewall may drop TCP
	case dropped != "":
		return w.ear.why(dropped)
	case tunnelErr != nil:
		return tunnelErr
	}
	reason := w.withProgress(plain(ctx, err, c.Timeout))
	switch {
	case errors.As(err, new(*healthcheck.SetupError)):
		return &healthcheck.SetupError{Err: reason}
	case !w.replied(ctx, err):
		return reason
	case !broken(err):
		reason = &healthcheck.DeclinedError{Err: reason}
	}
	if w.rejected(err) {
		reason = &healthcheck.RejectedError{Err: reason}
	}
	return &healthcheck.ReplyError{Err: reason}
}

// run runs the check for its type.
func (w *wire) run(ctx context.Context) (weight int, err error) {
	t, weight := w.target, healthcheck.AsConfigured
	switch t.Check.Kind {
	case spec.CheckTunnel, spec.CheckHost:
		err = w.syn(ctx)
	case checks.TCP:
		err = w.tcp(ctx)
	case checks.TLS:
		err = w.tls(ctx)
	case checks.HTTP, checks.HTTPS:
		weight, err = w.http(ctx)
	case checks.GRPC, checks.GRPCS:
		err = w.grpc(ctx)
	case checks.DNS:
		err = w.dns(ctx)
	case checks.UDP:
		err = w.udp(ctx)
	case checks.SMTP:
		err = w.smtp(ctx)
	case checks.ICMP:
		err = w.icmp(ctx)
	case checks.ScriptKind:
		weight, err = w.script(ctx)
	default:
		err = fmt.Errorf("unknown check type %q", t.Check.Kind)
	}
	return weight, err
}

// wire opens the connections of a probe.
type wire struct {
	target *healthcheck.Target
	mark   uint32
	nat    *dnat.NAT
	ear    *ear // nil if incoming packets are not captured
	reuse  bool // allow source ports that an earlier connection has left in TIME_WAIT

	greeter Greeter // see [Prober]
	socket  string  // the same

	progress *progress
	resumed  net.Conn // the connection that a [Poller] has opened; nil for none
}

// host returns the destination as the host of a URL.
func (w *wire) host() string {
	if w.socket != "" {
		return "localhost"
	}
	return w.target.Place.To.String()
}

// dial connects to the destination of the probe; network is tcp or udp.
func (w *wire) dial(ctx context.Context, network string) (net.Conn, error) {
	c, err := w.connect(ctx, network)
	if err == nil && network == "tcp" {
		w.progress.connected.Store(true)
		if kind := w.target.Check.Kind; kind == checks.GRPC || kind == checks.GRPCS {
			c = closeWatcher{c, w.progress}
		}
	}
	return c, err
}

// connect opens the socket for the path of the probe.
func (w *wire) connect(ctx context.Context, network string) (net.Conn, error) {
	if w.resumed != nil {
		return w.resumed, nil
	}
	if w.socket != "" {
		return w.dialSocket(ctx)
	}
	if w.target.Place.Via.Addr.IsValid() && w.mark == 0 {
		return w.through(ctx, network)
	}
	d := net.Dialer{KeepAlive: -1, FallbackDelay: -1, Control: w.control}
	if source, err := w.source(); err != nil {
		return nil, err
	} else if source.IsValid() {
		port := uint16(0)
		if w.ear != nil {
			port = w.ear.from(source)
		}
		if network == "tcp" {
			d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, port))
		} else {
			d.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(source, port))
		}
	}
	c, err := d.DialContext(ctx, network, w.target.Place.To.String())
	if err != nil || w.greeter == nil || network != "tcp" {
		return c, err
	}
	return greet(ctx, c, w.greeter.Greeting(c.LocalAddr().(*net.TCPAddr).AddrPort(), w.target.Place.To))
}

// greet sends the first bytes of a connection.
func greet(ctx context.Context, c net.Conn, b []byte) (net.Conn, error) {
	if deadline, ok := ctx.Deadline(); ok {
		_ = c.SetWriteDeadline(deadline) // an error is returned by the next write
	}
	if _, err := c.Write(b); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

func (w *wire) dialSocket(ctx context.Context) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "unix", w.socket)
	if err != nil || w.greeter == nil {
		return c, err
	}
	return greet(ctx, c, w.greeter.Greeting(netip.AddrPort{}, netip.AddrPort{}))
}

func (w *wire) control(_, _ string, c syscall.RawConn) error {
	var serr error
	err := c.Control(func(fd uintptr) {
		if w.mark != 0 {
			if serr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, int(w.mark)); serr != nil {
				serr = os.NewSyscallError("setsockopt SO_MARK (needs CAP_NET_ADMIN)", serr)
				return
			}
		}
		if errno := socket(fd).limitHops(&w.target.Place); errno != 0 {
			serr = os.NewSyscallError("setsockopt of the hop limit", errno)
			return
		}
		if w.reuse {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
		}
		// A bound socket gets its port when it connects (Linux 4.2), so that one port can be used for many servers.
		_ = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	})
	return errors.Join(err, serr)
}

// source returns the source address of the probe; the zero Addr lets the kernel choose. For a VIP that this host has, the kernel would
// choose the VIP itself, so a probe through a real server uses the source address for that server.
func (w *wire) source() (netip.Addr, error) {
	if b := w.target.Check.Bind; b.IsValid() {
		return b, nil
	}
	via := w.target.Place.Via.Addr
	if !via.IsValid() {
		return netip.Addr{}, nil
	}
	if vip := w.target.Place.To.Addr(); via.Is4() != vip.Is4() {
		return sourceFor(vip)
	}
	// No packet is sent: connecting a datagram socket only selects the route and source address.
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(via, 9)))
	if err != nil {
		return netip.Addr{}, err
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

// tcp connects and runs the steps. Without steps it resets the connection, which leaves no TIME_WAIT here and no pending connection on
// the server. After steps it closes the connection normally, so that a final QUIT is delivered.
func (w *wire) tcp(ctx context.Context) error {
	c, err := w.dial(ctx, "tcp")
	if w.target.Check.Steps == "" && resetAfterAccept(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if w.target.Check.Steps != "" {
		defer func() { _ = c.Close() }()
		return w.converse(ctx, c)
	}
	if t, ok := c.(interface{ SetLinger(sec int) error }); ok {
		_ = t.SetLinger(0)
	}
	return c.Close()
}

// resetAfterAccept reports whether an error of connecting means that the server has accepted the connection and then reset it. A reset
// instead of the handshake is ECONNREFUSED. A plain TCP check must pass, as it does if the reset arrives a little later.
func resetAfterAccept(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// late reports whether err was caused by the timeout; connections may report that slightly before ctx ends.
func late(ctx context.Context, err error) bool {
	return err != nil && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || ctx.Err() != nil)
}

// plain returns a short description of an error.
func plain(ctx context.Context, err error, timeout time.Duration) error {
	var errno syscall.Errno
	var cert *tls.CertificateVerificationError
	var op *net.OpError
	var unexpected *mismatchError
	switch {
	case err == nil, errors.As(err, &unexpected), errors.Is(err, errRefusedRecently):
		return err
	case late(ctx, err):
		return &healthcheck.TimeoutError{After: timeout}
	case errors.As(err, &cert):
		err = cert.Err // its text includes names from the certificate
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the connection was closed without an answer")
	case errors.As(err, &op) && errors.As(err, &errno):
		return errno
	case exhausted.Is(err): // such as a script that cannot start
		return err
	}
	return errors.New(phrase.Line(conf.ShowHosts(err.Error()), maxReason)) // parts of the text may come from the server
}

// maxReason is the maximum length of a failure reason, in bytes.
const maxReason = 500
