package loop

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// CheckUnused returns an error that wraps EADDRINUSE if a socket listens on an address. [Listen] would succeed if that socket belongs to
// another distributor, and take a share of its connections.
func CheckUnused(at netip.AddrPort) error {
	ln, err := bind(at, false)
	if err == nil {
		ln.Close()
	} else if errors.Is(err, unix.EADDRINUSE) {
		return fmt.Errorf("%w by another process; to replace a running distributor, run drover restart or send it SIGUSR2", err)
	}
	return nil // Listen reports other errors
}

// Inherit returns listeners for the sockets of a previous process, by address.
func Inherit(fds []int) (map[netip.AddrPort][]*Listener, error) {
	out := map[netip.AddrPort][]*Listener{}
	for _, fd := range fds {
		at := boundAddress(fd)
		if listens, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN); err != nil || listens == 0 || !at.IsValid() {
			return nil, fmt.Errorf("inherited file descriptor %d is not a listening TCP socket", fd)
		}
		keepAlive(fd) // the settings of the host may have changed
		out[at] = append(out[at], &Listener{Address: at, fd: fd})
	}
	return out, nil
}

// ListenEach returns one listener on an address for each of n loops. They contain all inherited sockets. After an error, those are closed.
func ListenEach(at netip.AddrPort, n int, inherited []*Listener) ([]*Listener, error) {
	out := inherited[:min(n, len(inherited))]
	for i, ln := range inherited[len(out):] {
		out[i%n].extra = append(out[i%n].extra, ln)
	}
	for len(out) < n {
		ln, err := Listen(at)
		if err != nil {
			for _, ln := range out {
				ln.Close()
			}
			return nil, err
		}
		out = append(out, ln)
	}
	return out, nil
}

// Descriptors returns the file descriptors of the listener's sockets.
func (ln *Listener) Descriptors() []int {
	out := []int{ln.fd}
	for _, x := range ln.extra {
		out = append(out, x.fd)
	}
	return out
}
