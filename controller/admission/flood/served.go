package flood

import (
	"net/netip"
	"sync"

	"github.com/drover-lb/drover/controller/admission"
)

// generation is the number of clients after which the oldest half is forgotten.
const generation = 1 << 15

// Served remembers the clients that were served most recently: by address, or for IPv6 by /64. Its zero value is empty, and it is safe for
// concurrent use.
type Served struct {
	mu            sync.Mutex
	recent, older map[netip.Prefix]struct{}
	list          *admission.Served // nil after a change
}

// Add records that a client has been served.
func (s *Served) Add(client netip.Addr) {
	p := netip.PrefixFrom(client, min(client.BitLen(), 64)).Masked()
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.recent[p]; known {
		return
	}
	if s.recent == nil || len(s.recent) == generation {
		s.recent, s.older = make(map[netip.Prefix]struct{}), s.recent
	}
	s.recent[p], s.list = struct{}{}, nil
}

// all returns the same pointer until a client is added.
func (s *Served) all() *admission.Served {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.list == nil {
		s.list = &admission.Served{Prefixes: make([]netip.Prefix, 0, len(s.recent)+len(s.older))}
		for _, clients := range []map[netip.Prefix]struct{}{s.recent, s.older} {
			for p := range clients {
				s.list.Prefixes = append(s.list.Prefixes, p)
			}
		}
	}
	return s.list
}
