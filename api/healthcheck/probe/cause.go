package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os/exec"
	"sync/atomic"
	"syscall"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// progress records how far a probe got. HTTP transports dial in their own goroutines.
type progress struct {
	connected atomic.Bool // the server accepted a TCP connection, or sent a datagram
	handshake atomic.Bool // the TLS handshake has begun, and is not complete
	greeting  atomic.Bool // the probe has sent no request, and waits for the server to speak first
	closed    atomic.Bool // see [closeWatcher]
}

// overTCP reports whether a check opens a TCP connection to a program.
func overTCP(c *spec.Check) bool {
	switch c.Kind {
	case checks.UDP, checks.ICMP, checks.ScriptKind, spec.CheckTunnel, spec.CheckHost:
		return false
	default:
		return c.Kind != checks.DNS || c.OverTCP()
	}
}

// withProgress adds to the reason of a failure how far the probe got.
func (w *wire) withProgress(reason error) error {
	c, p := &w.target.Check, w.progress
	stalled := func(missing, detail string) error {
		return &healthcheck.StalledError{Text: fmt.Sprintf("connected, but no %s within %s%s", missing, c.Timeout, detail), Err: reason}
	}
	if m, ok := errors.AsType[*mismatchError](reason); ok && m.incomplete {
		return stalled("complete greeting", ": "+m.Error())
	}
	_, timeout := errors.AsType[*healthcheck.TimeoutError](reason)
	switch {
	case c.SendsBackslash() && !errors.Is(reason, syscall.ECONNREFUSED):
		return fmt.Errorf("%w; the backslash in send is sent literally, so move send and expect into steps to use escapes", reason)
	case !timeout || !overTCP(c):
		return reason
	case !p.connected.Load():
		return fmt.Errorf("not connected: %w", reason)
	case p.handshake.Load():
		return stalled("complete TLS handshake", "")
	case p.greeting.Load():
		return stalled("complete greeting", "")
	}
	return stalled("answer", "")
}

// rejected reports whether a reply is a [healthcheck.RejectedError].
func (w *wire) rejected(err error) bool {
	if m, ok := errors.AsType[*mismatchError](err); ok && m.incomplete || !overTCP(&w.target.Check) {
		return false
	}
	return closedByServer(err) || errors.Is(err, syscall.ECONNREFUSED) || w.progress.greeting.Load()
}

func closedByServer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || resetAfterAccept(err)
}

// closeWatcher records that the server has closed a connection. The errors of the HTTP/2 client do not always show that.
type closeWatcher struct {
	net.Conn
	progress *progress
}

func (c closeWatcher) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.progress.closed.CompareAndSwap(false, closedByServer(err))
	return n, err
}

// replied reports whether the error of a probe is a reply of the server or its kernel, as opposed to silence or a failure on this host.
func (w *wire) replied(ctx context.Context, err error) bool {
	var exit *exec.ExitError
	var unexpected *mismatchError
	var file *fs.PathError
	var op *net.OpError
	switch {
	case errors.As(err, &unexpected), errors.As(err, &exit):
		return true
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return true
	case late(ctx, err), errors.As(err, &file):
		return false
	case errors.As(err, &op) && errors.As(err, new(syscall.Errno)): // no route, or a local firewall
		return false
	}
	return w.progress.connected.Load()
}

// broken reports whether a reply is a failure of the connection or a crash of the script, and not a response of the program.
func broken(err error) bool {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return !exit.Exited()
	}
	return errors.As(err, new(syscall.Errno)) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.As(err, new(*net.OpError)) || errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, errRefusedRecently)
}
