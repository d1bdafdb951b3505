package counters

import (
	"time"

	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/ipvs"
)

// Listing adds the counters to one listing of the kernel's table.
type Listing struct {
	c     *Counters
	began time.Duration
}

// BeginListing must be called before the table is read.
func (c *Counters) BeginListing() Listing { return Listing{c, boottime.Now()} }

// Add adds the counters to services, and to the real servers that these contain.
func (l Listing) Add(services []ipvs.ServiceEntry) {
	if l.c == nil {
		return
	}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	now := boottime.Now()
	for i := range services {
		s := &services[i]
		indices := l.c.services[s.Key]
		if l.wasReset(indices[ipvs.DestKey{}], &s.Stats) { // with its real servers, whose counters may have grown again by their next listing
			l.c.resetService(s.Key)
		}
		l.add(indices[ipvs.DestKey{}], &s.Stats, now)
		for j := range s.Destinations {
			l.add(indices[s.Destinations[j].DestKey], &s.Destinations[j].Stats, now)
		}
	}
}

// EachDestination wraps a function like [ipvs.Client.EachDestination], and adds the counters to the real servers.
func (l Listing) EachDestination(list Destinations) Destinations {
	if l.c == nil {
		return list
	}
	return func(services []ipvs.ServiceEntry, each func(int, *ipvs.DestinationEntry)) error {
		return list(services, func(i int, d *ipvs.DestinationEntry) {
			l.c.mu.Lock()
			l.add(l.c.services[services[i].Key][d.DestKey], &d.Stats, boottime.Now())
			l.c.mu.Unlock()
			each(i, d)
		})
	}
}

// Destinations calls each for the real servers of services, with the index of the service.
type Destinations = func(services []ipvs.ServiceEntry, each func(int, *ipvs.DestinationEntry)) error

// isNewest reports whether this listing began after the last one that an entry has seen.
func (l Listing) isNewest(e *entry) bool { return int64(l.began) > e.seenAt.Load() }

// wasReset reports whether the kernel's counter has decreased: another program has reset it, or the server was removed and added again.
func (l Listing) wasReset(index uint16, kernel *ipvs.Stats) bool {
	e := &l.c.dir.entries[index]
	return kernel.InPackets < e.seen.Load() && l.isNewest(e)
}

func (l Listing) add(index uint16, kernel *ipvs.Stats, now time.Duration) {
	if index == 0 {
		return
	}
	e := &l.c.dir.entries[index]
	if l.wasReset(index, kernel) {
		l.c.reset(index)
	}
	if l.isNewest(e) {
		e.seenAt.Store(int64(now)) // first, or another process could take its older listing for a reset
		e.seen.Store(kernel.InPackets)
	}
	basePackets, baseBytes := e.basePackets.Load(), e.baseBytes.Load() // first, so that they never exceed the sums
	packets, bytes := l.c.sum(index)
	kernel.InPackets += packets - basePackets
	kernel.InBytes += bytes - baseBytes
	if now-time.Duration(l.c.dir.estimated.Load()) < ratesValid {
		kernel.InPPS += e.pps.Load()
		kernel.InBPS += e.bps.Load()
	}
}

// Applied follows the commands that have reset the kernel's counters. errs is the result of [ipvs.Client.Apply].
func (c *Counters) Applied(commands []ipvs.Command, errs []error) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range commands {
		switch op := commands[i].Op; {
		case errs != nil && errs[i] != nil:
		case op == ipvs.OpZeroAll:
			for k := range c.services {
				c.resetService(k)
			}
		case op == ipvs.OpZero, op == ipvs.OpNewService:
			c.resetService(commands[i].Service.Key)
		}
	}
}

func (c *Counters) resetService(k ipvs.Key) {
	for _, index := range c.services[k] {
		c.reset(index)
	}
}

func (c *Counters) reset(index uint16) {
	e := &c.dir.entries[index]
	packets, bytes := c.sum(index)
	e.basePackets.Store(packets)
	e.baseBytes.Store(bytes)
	e.pps.Store(0)
	e.bps.Store(0)
	e.seen.Store(0)
	e.seenAt.Store(int64(boottime.Now()))
}
