package listening

import (
	"fmt"
	"net/netip"
	"slices"
)

// Protocol is the IP protocol number of a transport protocol.
type Protocol uint8

const (
	TCP Protocol = 6
	UDP Protocol = 17
)

func (p Protocol) String() string {
	switch p {
	case TCP:
		return "TCP"
	case UDP:
		return "UDP"
	}
	return fmt.Sprintf("Protocol(%d)", uint8(p))
}

// Service is a service of this host at the address that clients use.
type Service struct {
	Protocol Protocol
	At       netip.AddrPort // VIP and port
}

// String returns for example "TCP 192.0.2.10:80", the name that directors use as well.
func (s Service) String() string { return s.Protocol.String() + " " + s.At.String() }

// Listener is a socket that accepts packets for one address or for all.
type Listener struct {
	Protocol Protocol
	At       netip.AddrPort // unspecified address: all addresses of the family
	Only     bool           // IPv6 socket that does not accept IPv4
}

// takes reports whether a listener accepts packets for a service.
func (l Listener) takes(s Service) bool {
	a := l.At.Addr()
	switch {
	case l.Protocol != s.Protocol || l.At.Port() != s.At.Port():
		return false
	case a.IsUnspecified():
		return a.Is4() == s.At.Addr().Is4() || a.Is6() && !l.Only
	}
	return a.Unmap() == s.At.Addr()
}

// listenerIndex groups listeners by their socket address. A host can have one for each of a thousand VIPs.
type listenerIndex map[netip.AddrPort][]Listener

func indexListeners(list []Listener) listenerIndex {
	out := make(listenerIndex, len(list))
	for _, l := range list {
		at := netip.AddrPortFrom(l.At.Addr().Unmap(), l.At.Port())
		out[at] = append(out[at], l)
	}
	return out
}

// takes reports whether any listener accepts packets for a service.
func (x listenerIndex) takes(s Service) bool {
	for _, a := range []netip.Addr{netip.IPv4Unspecified(), s.At.Addr(), netip.IPv6Unspecified()} {
		if slices.ContainsFunc(x[netip.AddrPortFrom(a, s.At.Port())], func(l Listener) bool { return l.takes(s) }) {
			return true
		}
	}
	return false
}

func addressSet(list []netip.Addr) map[netip.Addr]bool {
	out := make(map[netip.Addr]bool, len(list))
	for _, a := range list {
		out[a] = true
	}
	return out
}

// Tracker records which services have had a listener. The zero value is ready to use.
type Tracker struct {
	seen map[Service]bool
	down map[Service]string

	// The arguments of the last step.
	services  []Service
	listeners []Listener
}

// Unchanged reports whether the last step had the same arguments and found no service down, so that another would have no effect.
func (t *Tracker) Unchanged(services []Service, listeners []Listener) bool {
	return len(t.down) == 0 && slices.Equal(services, t.services) && slices.Equal(listeners, t.listeners)
}

// Step processes the current listeners. It returns the services that have lost their listener, with a message for each, and whether this set
// has changed. The map is not modified later.
func (t *Tracker) Step(services []Service, listeners []Listener) (down map[Service]string, changed bool) {
	seen, index := make(map[Service]bool, len(services)), indexListeners(listeners)
	down = make(map[Service]string)
	for _, s := range services {
		if index.takes(s) {
			seen[s] = true
			continue
		}
		if !t.seen[s] {
			continue
		}
		seen[s] = true
		down[s] = fmt.Sprintf("no process listens on %s any longer", s)
		i := slices.IndexFunc(listeners, func(l Listener) bool { return l.Protocol == s.Protocol && l.At.Port() == s.At.Port() })
		if i >= 0 {
			down[s] += ", only at " + listeners[i].At.String()
		}
	}
	changed = len(down) != len(t.down)
	for s, why := range down {
		changed = changed || t.down[s] != why
	}
	t.seen, t.down = seen, down
	t.services, t.listeners = append(t.services[:0], services...), append(t.listeners[:0], listeners...)
	return down, changed
}
