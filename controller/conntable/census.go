package conntable

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/internal/host/flowset"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// While the kernel counts connections to a draining server, its agent is asked after a quarter of the drain's age, within these limits.
	minCensusInterval = time.Second
	maxCensusInterval = 10 * time.Second
	// censusTimeout is how long a drain waits for the next chunk of an agent before the kernel's count decides.
	censusTimeout = 10 * time.Second
	// censusPause is the pause after a list of several chunks, as a multiple of its duration.
	censusPause = 4
)

// Census counts the connections of draining real servers by the lists of their agents. The zero value is ready to use. Record may be called
// from any goroutine.
type Census struct {
	mu      sync.Mutex // guards servers
	servers map[owned.Server]*tally
}

// tally is the count for one real server of a service.
type tally struct {
	service *spec.Service
	since   time.Time // from when the server has had weight 0
	counted bool      // by Count since the last call of Ask
	active  uint64    // in the kernel, as of Count

	asked  time.Time // of the oldest request without a response; zero if there is none
	listed time.Time // of the latest list, or when the drain stopped waiting for one; zero before the first
	// open has the sockets that have been in all lists. Later ones are checks or bypass the director, or the kernel counts them.
	open    flowset.Set
	sockets uint64 // their number
	// next has the lists in progress, by the time of their request. A takeover and the drain can each have one.
	next   map[time.Time]*partialCount
	rested time.Time // a long list is not requested again before then
	// limit is the most that the kernel's count can be right about. Its entries are corrected later, if at all.
	limit uint64
}

// partialCount is the part of a list that has arrived.
type partialCount struct {
	open         flowset.Set
	sockets, all uint64
	translated   bool
	updated      time.Time
}

// Count returns the number of connections that the drain of a server with weight 0 must wait for; active is the kernel's count. confirmed
// is false until its agent has reported, or is known not to.
func (c *Census) Count(s *spec.Service, server ipvs.DestKey, active uint64, now time.Time) (n uint64, confirmed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := owned.Server{Service: s.Key, Server: server}
	t := c.servers[k]
	if t == nil {
		t = &tally{since: now, limit: math.MaxUint64, next: make(map[time.Time]*partialCount)}
		if c.servers == nil {
			c.servers = make(map[owned.Server]*tally)
		}
		c.servers[k] = t
	}
	t.service, t.counted, t.active = s, true, active
	maps.DeleteFunc(t.next, func(_ time.Time, p *partialCount) bool { return now.Sub(p.updated) > censusTimeout })
	if len(t.next) == 0 && !t.asked.IsZero() && now.Sub(t.asked) > censusTimeout {
		t.giveUp(now)
	}
	return max(t.sockets, min(active, t.limit)), !t.listed.IsZero()
}

// giveUp lets the kernel's count decide.
func (t *tally) giveUp(now time.Time) {
	t.asked, t.listed, t.open, t.sockets, t.limit = time.Time{}, now, nil, 0, math.MaxUint64
}

// due reports whether the agent should be asked.
func (t *tally) due(now time.Time) bool {
	switch {
	case len(t.next) > 0 || now.Before(t.rested) && t.active > 0:
		return false
	case t.listed.IsZero():
		return true
	case t.active == 0 && t.sockets == 0:
		return false
	case t.active < t.sockets && now.Sub(t.listed) >= minCensusInterval/4: // the drain may only be waiting for a new list
		return true
	}
	return now.Sub(t.listed) >= min(max(now.Sub(t.since)/4, minCensusInterval), maxCensusInterval)
}

// Ask forgets the servers that Count was not called for since the last call, and passes those to ask whose lists are due. ask returns the
// servers that have a live agent. Ask reports whether a count has been confirmed because there is none.
func (c *Census) Ask(now time.Time, ask func([]netip.Addr) map[netip.Addr]bool) (confirmed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var servers []netip.Addr
	for k, t := range c.servers {
		switch {
		case !t.counted:
			delete(c.servers, k)
		case t.due(now):
			servers = append(servers, k.Server.Addr)
		}
		t.counted = false
	}
	if len(servers) == 0 {
		return false
	}
	agents := ask(servers)
	for k, t := range c.servers {
		switch {
		case !t.due(now):
		case !agents[k.Server.Addr]:
			confirmed = confirmed || t.listed.IsZero()
			t.giveUp(now)
		case t.asked.IsZero():
			t.asked = now
		}
	}
	return confirmed
}

// Record counts the sockets in chunks, and reports whether a drain can end now.
func (c *Census) Record(lists []ServerList, timeouts ipvs.Timeouts) (ends bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, t := range c.servers {
		i := slices.IndexFunc(lists, func(l ServerList) bool { return l.Has(k.Server.Addr) })
		if i < 0 || lists[i].Asked.Before(t.since) || !lists[i].Asked.After(t.listed) {
			continue
		}
		waited := t.listed.IsZero() || t.sockets > 0
		t.record(&lists[i], k.Server.Addr, timeouts)
		ends = ends || waited && !lists[i].More && t.sockets == 0
	}
	return ends
}

func (t *tally) record(l *ServerList, server netip.Addr, timeouts ipvs.Timeouts) {
	s := t.service
	ranges := s.Ports.Ranges()
	serves := func(at netip.AddrPort) bool {
		inList := slices.ContainsFunc(ranges, func(r spec.PortRange) bool { return r.First <= at.Port() && at.Port() <= r.Last })
		return at.Addr() == s.VIP() && (inList || !s.MultiPort() && (s.Port == 0 || s.Port == at.Port()))
	}
	if !l.Continued {
		t.next[l.Asked] = &partialCount{open: flowset.Set{}}
	}
	p := t.next[l.Asked]
	if p == nil {
		return
	}
	for _, x := range l.Sockets {
		if !serves(x.Local) || !x.Balanced(server, timeouts) {
			continue
		}
		p.all++
		if t.open == nil || t.open.Has(x.Client, x.Local) {
			p.open.Add(x.Client, x.Local)
			p.sockets++
		}
	}
	p.updated = time.Now()
	p.translated = p.translated || slices.ContainsFunc(l.Translated, func(x Socket) bool { return x.Local.Port() == s.Port })
	if !l.More {
		t.complete(p, l)
	}
}

// complete takes the count of a list that has ended with l.
func (t *tally) complete(p *partialCount, l *ServerList) {
	maps.DeleteFunc(t.next, func(asked time.Time, _ *partialCount) bool { return !asked.After(l.Asked) })
	t.asked, t.listed, t.open, t.sockets, t.limit = time.Time{}, l.Asked, p.open, p.sockets, math.MaxUint64
	if l.Continued {
		t.rested = time.Now().Add(censusPause * time.Since(l.Asked))
	}
	if s := t.service; !p.translated && s.Port != 0 && l.Sees(netip.AddrPortFrom(s.VIP(), s.Port)) {
		t.limit = p.all
	}
}
