package tracker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// runOnce runs the program or the check of a tracker.
func runOnce(ctx context.Context, t *clusterconf.Tracker) error {
	if t.Check == nil {
		return runScript(ctx, t)
	}
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	if t.AwaitClose {
		return awaitClose(ctx, t)
	}
	target := healthcheck.Target{Check: spec.Check{Check: *t.Check}, Place: spec.Place{To: t.Target}}
	target.Check.Timeout = t.Timeout
	_, err := new(probe.Prober).Probe(ctx, target, 0)
	return err
}

// awaitClose connects, ends its side of the connection, and waits for any reaction. Only a running program reacts, whereas the kernel
// completes the handshake. Servers do not log such a connection, unlike one that is reset or has a request.
func awaitClose(ctx context.Context, t *clusterconf.Tracker) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", t.Target.String())
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if err != nil {
		return &healthcheck.TimeoutError{After: t.Timeout}
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Now()) })()
	_ = c.(*net.TCPConn).CloseWrite() // it only fails if the program has reset the connection already
	if _, err := c.Read(make([]byte, 1024)); errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the connection was established, but the program did not react within %s", t.Timeout)
	}
	return nil
}

// declined reports whether a run has failed with a response of the checked program, or with an exit status.
func declined(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return (ok && exit.Exited()) || healthcheck.Declined(err)
}
