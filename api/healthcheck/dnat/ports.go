package dnat

import (
	"math/rand/v2"
	"sync"
)

// Source ports of probes: the kernel's default for ip_local_port_range.
const (
	firstPort = 32768
	lastPort  = 60999
)

// ports assigns ports in sequence, so that each is reused as late as possible. The zero value is ready to use.
type ports struct {
	mu   sync.Mutex
	next uint32 // relative to firstPort
	used map[uint16]bool
}

// take returns an unused port, or 0 if there is none.
func (p *ports) take() uint16 {
	const all = lastPort - firstPort + 1
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used == nil {
		p.used, p.next = make(map[uint16]bool), rand.Uint32N(all) // do not start where the previous process did
	}
	for range all {
		port := uint16(firstPort + p.next)
		p.next = (p.next + 1) % all
		if !p.used[port] {
			p.used[port] = true
			return port
		}
	}
	return 0
}

func (p *ports) put(port uint16) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.used, port)
}

// TakePort returns a source port for one probe, or 0 if there is none. done releases it after the probe.
func (n *NAT) TakePort() (port uint16, done func()) {
	port = n.ports.take()
	return port, func() { n.ports.put(port) }
}
