package upgrade

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxDescription is the size limit for the description of a connection, which includes the client's certificates.
	maxDescription = 128 << 10
	// sendTimeout is how long an event loop waits while the current process does not receive. Sending then fails at once for
	// pauseAfterTimeout.
	sendTimeout, pauseAfterTimeout = 500 * time.Millisecond, 10 * time.Second
)

// Handovers carries sockets from all replaced processes to the current one. It is a pair of datagram sockets that each process inherits.
// Only the current process keeps the receiving end open, so sending fails if there is none.
type Handovers struct {
	in       *os.File
	inFD     int
	out      int
	timedOut atomic.Pointer[time.Time]
}

// NewHandovers returns the channel for a process that has inherited none.
func NewHandovers() (*Handovers, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("failed to create a socket: %w", err)
	}
	timeout := unix.NsecToTimeval(int64(sendTimeout))
	err = errors.Join(unix.SetNonblock(pair[0], true), unix.SetsockoptTimeval(pair[1], unix.SOL_SOCKET, unix.SO_SNDTIMEO, &timeout))
	if err != nil {
		return nil, fmt.Errorf("failed to configure a socket: %w", err)
	}
	return handoversOf(pair[0], pair[1]), nil
}

func handoversOf(in, out int) *Handovers {
	return &Handovers{in: os.NewFile(uintptr(in), "handovers"), inFD: in, out: out}
}

// Close closes this process's copies of the sockets.
func (h *Handovers) Close() { _, _ = h.in.Close(), unix.Close(h.out) }

// Send passes a copy of a socket to the current process. It is safe for concurrent use.
func (h *Handovers) Send(fd int, description []byte) error {
	if at := h.timedOut.Load(); at != nil && time.Since(*at) < pauseAfterTimeout {
		return unix.EAGAIN
	}
	if len(description) > maxDescription {
		return unix.EMSGSIZE
	}
	var err error = unix.EINTR
	for errors.Is(err, unix.EINTR) {
		err = unix.Sendmsg(h.out, description, unix.UnixRights(fd), nil, unix.MSG_NOSIGNAL)
	}
	if errors.Is(err, unix.EAGAIN) {
		h.timedOut.Store(new(time.Now()))
	}
	return err
}

// Receive calls take for each socket, until StopReceiving or Close. take must close it.
func (h *Handovers) Receive(take func(fd int, description []byte)) {
	raw, err := h.in.SyscallConn()
	if err != nil {
		return
	}
	var b []byte
	control := make([]byte, unix.CmsgSpace(4))
	_ = raw.Read(func(in uintptr) (done bool) { // the error reports the end
		for {
			size, _, err := unix.Recvfrom(int(in), nil, unix.MSG_PEEK|unix.MSG_TRUNC)
			if err != nil || size == 0 {
				return err == nil // after a shutdown
			}
			b = slices.Grow(b[:0], size)[:size]
			n, controlSize, _, _, err := unix.Recvmsg(int(in), b, control, unix.MSG_CMSG_CLOEXEC)
			if err != nil {
				return false
			}
			messages, _ := unix.ParseSocketControlMessage(control[:controlSize]) // empty if this process has no free file descriptor
			for i := range messages {
				fds, _ := unix.ParseUnixRights(&messages[i])
				for _, fd := range fds {
					take(fd, b[:n])
				}
			}
		}
	})
}

// StopReceiving leaves further sockets to the successor.
func (h *Handovers) StopReceiving() { _ = h.in.Close() }
