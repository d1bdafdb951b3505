package director

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// resubscribeDelay is the delay before a new subscription after the kernel's notifications have ended.
const resubscribeDelay = time.Second

// watchInterfaces watches the interfaces of the VIPs until ctx ends. Whenever the state of one changes, it calls changed with the reason
// why a director cannot serve on it, or "" if it can. names returns the interfaces and is called each time.
var watchInterfaces = func(ctx context.Context, log *slog.Logger, names func() []string, recheck <-chan struct{},
	changed func(iface, why string)) {
	w := interfaces{names: names, changed: changed, known: make(map[string]string)}
	for ctx.Err() == nil {
		w.follow(ctx, log, recheck)
		select {
		case <-ctx.Done():
		case <-time.After(resubscribeDelay):
		}
	}
}

// interfaces is the state of this host's interfaces, as reported by the kernel.
type interfaces struct {
	names   func() []string
	changed func(iface, why string)
	known   map[string]string // by name: the last reason passed to changed

	// The following fields are only valid during one subscription.

	index   map[int32]string
	state   map[string]string // by name: why the interface cannot be used; "" if it can
	settled bool              // the initial listing, which arrives in parts, is complete
}

// follow processes the kernel's notifications until ctx or the notifications end.
func (w *interfaces) follow(ctx context.Context, log *slog.Logger, recheck <-chan struct{}) {
	w.index, w.state, w.settled = make(map[int32]string), make(map[string]string), false
	updates, stop := make(chan netlink.LinkUpdate, 64), make(chan struct{})
	defer close(stop)
	if err := netlink.LinkSubscribeWithOptions(updates, stop, netlink.LinkSubscribeOptions{
		ListExisting:  true,
		ErrorCallback: func(err error) { log.Debug("notifications about interfaces were interrupted", "error", err) },
	}); err != nil {
		log.Warn("failed to watch the interfaces, retrying", "error", err)
		return
	}
	defer func() {
		go func() { // the library blocks while it sends, and closes the channel when it ends
			for range updates {
			}
		}()
	}()
	settle := time.NewTimer(50 * time.Millisecond)
	defer settle.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-recheck:
		case <-settle.C:
			w.settled = true
		case u, ok := <-updates:
			if !ok {
				return
			}
			w.update(&u)
		}
		w.report()
	}
}

// update processes one notification.
func (w *interfaces) update(u *netlink.LinkUpdate) {
	name, gone := u.Attrs().Name, u.Header.Type == unix.RTM_DELLINK
	if old := w.index[u.Index]; old != "" && (gone || old != name) {
		delete(w.state, old)
	}
	if gone {
		delete(w.index, u.Index)
		delete(w.state, name)
		return
	}
	w.index[u.Index] = name
	w.state[name] = flagsProblem(name, u.Attrs().RawFlags)
}

// report calls changed for the interfaces whose state has changed.
func (w *interfaces) report() {
	if !w.settled {
		return
	}
	for _, name := range w.names() {
		why, there := w.state[name]
		if !there { // it does not exist, or its notification is lost or late
			why = linkProblem(name)
		}
		if old, was := w.known[name]; !was || old != why {
			w.known[name] = why
			w.changed(name, why)
		}
	}
}

// flagsProblem returns the reason why an interface with these flags cannot be used; "" if it can.
func flagsProblem(name string, flags uint32) string {
	switch {
	case flags&unix.IFF_UP == 0:
		return fmt.Sprintf("interface %s is switched off", name)
	case flags&unix.IFF_LOWER_UP == 0:
		return fmt.Sprintf("interface %s has no carrier", name)
	}
	return ""
}

// linkProblem returns the reason why an interface currently cannot be used; "" if it can.
var linkProblem = func(name string) string {
	ifi, err := net.InterfaceByName(name)
	switch {
	case err != nil:
		return "interface " + name + " does not exist"
	case ifi.Flags&net.FlagUp == 0:
		return flagsProblem(name, 0)
	case ifi.Flags&net.FlagRunning == 0:
		return flagsProblem(name, unix.IFF_UP)
	}
	return ""
}
