//go:build kernel

package shortcut

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/fence"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// addFence guards vip4 on eth0 as part of a group, which the host serves.
func (h *host) addFence(group string) Fence {
	guard, err := fence.Open(fence.Options{})
	h.must(err)
	h.Cleanup(func() { _ = guard.Close() })
	f := Fence{guard, h.Shortcut}
	h.must(f.Set([]string{"eth0"}, map[netip.Addr]string{vip4: group}))
	h.Shortcut.SetServed(map[netip.Addr]string{vip4: group})
	h.Shortcut.gate.keepAlive(fence.Now() + time.Hour)
	h.runner.attachedFor = nil
	h.refresh()
	return f
}

// Only this test bypasses the wrapper, to show the order on which the others rely.
func TestShortcutRunsBeforeALaterFence(t *testing.T) {
	h, p := newHost(t), flowTo(vip4, 80, 1)
	f := h.addFence(group)
	polltest.Until(t, "a packet on the shortcut skips the fence", func() bool {
		h.must(f.Extend(group, fence.Now()+time.Hour))
		h.connect(p)
		h.must(f.Fence.Drop(group))
		return h.send(p).taken
	})
}

func TestShortcutPassesNothingThatTheFenceDrops(t *testing.T) {
	for _, group := range []string{group, controller.AnycastGroup} {
		t.Run(group, func(t *testing.T) {
			h, p := newHost(t), flowTo(vip4, 80, 1)
			f := h.addFence(group)
			guardAs := func(group string) error { return f.Set([]string{"eth0"}, map[netip.Addr]string{vip4: group}) }
			for name, end := range map[string]func() error{
				"an expired lease": func() error { return f.Extend(group, fence.Now()) },
				"a dropped group":  func() error { return f.Drop(group) },
				"an expired relay": func() error { return f.Relay(group, 0) },
				"a silent group":   func() error { return guardAs("other") },
				"a group with a shorter lease": func() error {
					err := errors.Join(f.Extend("other", fence.Now()+time.Hour), guardAs("other"))
					h.send(p)
					return errors.Join(err, f.Extend("other", fence.Now()))
				},
			} {
				h.must(errors.Join(guardAs(group), f.Extend(group, fence.Now()+time.Hour)))
				h.connect(p)
				h.must(end())
				if h.wantUsual(name, p).server() != 0 {
					t.Errorf("%s: the packet is forwarded", name)
				}
			}
		})
	}
}

func TestPacketsThatTheFenceAcceptsWithoutALease(t *testing.T) {
	for _, group := range []string{group, controller.AnycastGroup} {
		t.Run(group, func(t *testing.T) {
			h, p := newHost(t), flowTo(vip4, 80, 1)
			f := h.addFence(group)
			for name, accept := range map[string]func() error{
				"relayed": func() error { return f.Relay(group, time.Hour) },
				"lifted":  func() error { return f.Lift(group) },
			} {
				h.must(f.Extend(group, fence.Now()+time.Hour))
				h.connect(p)
				h.must(accept())
				if group == controller.AnycastGroup {
					h.warm(p)
				} else if h.wantUsual(name, p).server() == 0 {
					t.Errorf("%s: the packet is lost", name)
				}
			}
		})
	}
}

func TestFailedExtensionKeepsTheShortcutClosed(t *testing.T) {
	h, p := newHost(t), flowTo(vip4, 80, 1)
	f := h.addFence(group)
	h.must(errors.Join(f.Drop(group), f.Close()))
	if f.Extend(group, fence.Now()+time.Hour) == nil {
		t.Fatal("a closed fence is extended")
	}
	h.send(p.withFlags(tcpSYN))
	h.wantUsual("a packet without a lease", p)
}
