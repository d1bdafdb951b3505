package proxy

import (
	"net/netip"

	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// sockets are the listening sockets by address, each with one for every worker.
type sockets map[netip.AddrPort][]*loop.Listener

// close closes sockets that no loop serves.
func (s sockets) close() {
	for _, list := range s {
		for _, ln := range list {
			ln.Close()
		}
	}
}

// overlaps reports whether one of the addresses would conflict with at if the sockets did not share their port.
func (s sockets) overlaps(at netip.AddrPort) bool {
	for own := range s {
		if own.Port() == at.Port() && (own == at || own.Addr().IsUnspecified() || at.Addr().IsUnspecified()) {
			return true
		}
	}
	return false
}

// listen returns sockets for the addresses of f on which the proxy does not listen yet. It takes them from inherited if possible.
func (p *Proxy) listen(f *distconf.File, inherited sockets) (sockets, error) {
	var missing []netip.AddrPort
	for i := range f.Listeners {
		for _, at := range f.Listeners[i].Addresses() {
			if p.sockets[at] != nil {
				continue
			}
			if !p.sockets.overlaps(at) && !inherited.overlaps(at) {
				if err := loop.CheckUnused(at); err != nil {
					return nil, err
				}
			}
			missing = append(missing, at)
		}
	}
	opened := sockets{}
	for _, at := range missing {
		list, err := loop.ListenEach(at, len(p.workers), inherited[at])
		delete(inherited, at)
		if err != nil {
			opened.close()
			return nil, err
		}
		opened[at] = list
	}
	return opened, nil
}

// useSockets records the sockets of a configuration that is put into effect, and returns the new ones by worker.
func (p *Proxy) useSockets(f *distconf.File, opened sockets) (fresh [][]*loop.Listener, changed bool) {
	fresh = make([][]*loop.Listener, len(p.workers))
	all := sockets{}
	for i := range f.Listeners {
		for _, at := range f.Listeners[i].Addresses() {
			all[at] = append(p.sockets[at], opened[at]...)
			for j, ln := range opened[at] {
				fresh[j] = append(fresh[j], ln)
			}
		}
	}
	changed = len(opened) > 0 || len(all) != len(p.sockets)
	p.sockets = all
	return fresh, changed
}

// WithSockets calls f with the file descriptors of all listening sockets, for [New] in another process. They are only valid during the
// call, and there are none after the proxy has stopped accepting connections.
func (p *Proxy) WithSockets(f func(fds []int)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var fds []int
	for _, list := range p.sockets {
		for _, ln := range list {
			fds = append(fds, ln.Descriptors()...)
		}
	}
	f(fds)
}
