package director

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/linkwatch"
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

	index map[int]string
	state map[string]string // by name: why the interface cannot be used; "" if it can
}

// linkState is the state of an interface in a notification.
type linkState struct {
	index   int
	name    string
	flags   uint32
	removed bool
}

// follow processes the kernel's notifications until ctx or the notifications end.
func (w *interfaces) follow(ctx context.Context, log *slog.Logger, recheck <-chan struct{}) {
	existing, changes, err := linkwatch.Subscribe(ctx.Done(), func(l netlink.Link, removed bool) linkState {
		return linkState{l.Attrs().Index, l.Attrs().Name, l.Attrs().RawFlags, removed}
	})
	if err != nil {
		log.Warn("failed to watch the interfaces, retrying", "error", err)
		return
	}
	w.index, w.state = make(map[int]string), make(map[string]string)
	for _, l := range existing {
		w.update(l)
	}
	for ctx.Err() == nil {
		w.report()
		select {
		case <-recheck:
		case l, ok := <-changes:
			if !ok {
				return
			}
			w.update(l)
		}
	}
}

// update processes one notification.
func (w *interfaces) update(l linkState) {
	delete(w.state, w.index[l.index])
	delete(w.index, l.index)
	if !l.removed {
		w.index[l.index], w.state[l.name] = l.name, flagsProblem(l.name, l.flags)
	}
}

// report calls changed for the interfaces whose state has changed.
func (w *interfaces) report() {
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
	ifi, err := hostaddr.Interface(name)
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
