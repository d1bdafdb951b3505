package web

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
)

const (
	// maxConnections is the limit for a listener, and maxPerClient for a client address. Beyond them, connections of the client with the
	// most are closed: idle ones first, then the oldest.
	maxConnections = 1024
	maxPerClient   = 256
)

// bound limits the connections of a listener, so that a single client cannot exclude others.
type bound struct {
	mu      sync.Mutex // guards the following fields
	clients map[netip.Prefix]*connections
	all     int
}

// connections are the connections of one client, oldest first.
type connections struct {
	idle []net.Conn // without an active request
	busy []net.Conn
	all  int // includes those that are being closed
}

// changed is the server's ConnState callback.
func (b *bound) changed(c net.Conn, state http.ConnState) {
	b.mu.Lock()
	defer b.mu.Unlock()
	client := clientOf(c.RemoteAddr().String())
	x := b.clients[client]
	if x == nil {
		if b.clients == nil {
			b.clients = make(map[netip.Prefix]*connections)
		}
		x = new(connections)
		b.clients[client] = x
	}
	same := func(o net.Conn) bool { return o == c }
	x.idle, x.busy = slices.DeleteFunc(x.idle, same), slices.DeleteFunc(x.busy, same)
	switch state {
	case http.StateNew:
		x.all++
		b.all++
		if x.all > maxPerClient {
			x.closeOne()
		} else if b.all > maxConnections {
			b.largest().closeOne()
		}
		x.idle = append(x.idle, c)
	case http.StateIdle:
		x.idle = append(x.idle, c)
	case http.StateActive:
		x.busy = append(x.busy, c)
	case http.StateClosed, http.StateHijacked:
		b.all--
		if x.all--; x.all == 0 {
			delete(b.clients, client)
		}
	}
}

func (b *bound) largest() (most *connections) {
	for _, x := range b.clients {
		if most == nil || x.all > most.all {
			most = x
		}
	}
	return most
}

// closeOne closes the connection that has been idle the longest, or otherwise the oldest.
func (x *connections) closeOne() {
	for _, list := range []*[]net.Conn{&x.idle, &x.busy} {
		if len(*list) > 0 {
			go (*list)[0].Close() // the server then reports that it is closed
			*list = slices.Delete(*list, 0, 1)
			return
		}
	}
}

// clientOf returns the network that identifies a client: an IPv4 address, or the /64 of an IPv6 address, within which clients choose their
// addresses.
func clientOf(remote string) netip.Prefix {
	ap, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Prefix{}
	}
	a := ap.Addr().Unmap().WithZone("")
	if a.Is4() {
		return netip.PrefixFrom(a, 32)
	}
	p, _ := a.Prefix(64)
	return p
}
