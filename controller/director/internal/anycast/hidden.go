package anycast

import (
	"net/netip"
	"slices"
	"sync"
)

// Hidden has the VIPs that are still served, but hidden from another program that advertises the addresses of this host. An [Anycast]
// writes it, and the controller reads it. The zero value is empty.
type Hidden struct {
	mu   sync.Mutex // guards vips
	vips []netip.Addr
}

// Contains reports whether a VIP must not be on any interface.
func (h *Hidden) Contains(vip netip.Addr) bool { return slices.Contains(h.list(), vip) }

func (h *Hidden) list() []netip.Addr {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.vips
}

func (h *Hidden) set(vips []netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.vips = vips
}
