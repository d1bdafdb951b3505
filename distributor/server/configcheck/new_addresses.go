package configcheck

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// NewAddresses returns why this process, which serves running, could not listen on the addresses that next adds. It accepts no connection.
func NewAddresses(running, next *distconf.File) error {
	var own []netip.AddrPort
	for i := range running.Listeners {
		own = append(own, running.Listeners[i].Addresses()...)
	}
	for i := range next.Listeners {
		for _, at := range next.Listeners[i].Addresses() {
			overlaps := slices.ContainsFunc(own, func(o netip.AddrPort) bool {
				return o.Port() == at.Port() && (o == at || o.Addr().IsUnspecified() || at.Addr().IsUnspecified())
			})
			if overlaps {
				continue
			}
			if loop.CheckUnused(at) != nil {
				return fmt.Errorf("listener %s: %s: %w by another program", next.Listeners[i].Name, at, unix.EADDRINUSE)
			}
			if err := mayBind(at.Port()); err != nil {
				return fmt.Errorf("listener %s: %s: %w: the port needs CAP_NET_BIND_SERVICE", next.Listeners[i].Name, at, err)
			}
		}
	}
	return nil
}

// mayBind returns EACCES if this process lacks the privilege for a port.
func mayBind(port uint16) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil //nolint:nilerr // the error is unrelated to the port
	}
	defer unix.Close(fd) //nolint:errcheck // it was never connected
	if err := unix.Bind(fd, &unix.SockaddrInet4{Port: int(port)}); errors.Is(err, unix.EACCES) {
		return err
	}
	return nil
}
