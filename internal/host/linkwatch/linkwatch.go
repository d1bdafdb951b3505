// Package linkwatch follows the kernel's notifications about the interfaces of this host.
package linkwatch

import (
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Subscribe returns the interfaces of the caller's network namespace, and their later changes, as converted by describe. The channel is
// closed after stop, or if notifications were lost; the caller must then subscribe again.
func Subscribe[T any](stop <-chan struct{}, describe func(l netlink.Link, removed bool) T) (existing []T, changes <-chan T, err error) {
	updates, done := make(chan netlink.LinkUpdate, 64), make(chan struct{})
	if err := netlink.LinkSubscribeWithOptions(updates, done, netlink.LinkSubscribeOptions{ReceiveBufferSize: 1 << 20}); err != nil {
		close(done)
		return nil, nil, fmt.Errorf("failed to subscribe to link messages: %w", err)
	}
	unsubscribe := func() {
		close(done)         // even after an error, the library only closes its socket now
		for range updates { // its goroutine cannot end while the channel is full
		}
	}
	// The list is read after the subscription has started, so that no change is missed.
	list, err := List()
	if err != nil {
		go unsubscribe()
		return nil, nil, fmt.Errorf("failed to list the interfaces: %w", err)
	}
	for _, l := range list {
		existing = append(existing, describe(l, false))
	}
	out := make(chan T, 64)
	go func() {
		defer unsubscribe()
		defer close(out)
		for {
			select {
			case u, ok := <-updates:
				if !ok {
					return
				}
				// Messages of the bridge family concern bridge ports: their DELLINK does not remove the interface.
				if u.Family != unix.AF_UNSPEC {
					continue
				}
				select {
				case out <- describe(u.Link, u.Header.Type == unix.RTM_DELLINK):
				case <-stop:
					return
				}
			case <-stop:
				return
			}
		}
	}()
	return existing, out, nil
}
