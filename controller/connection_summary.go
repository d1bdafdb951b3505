package controller

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

var summarySeed = maphash.MakeSeed()

// SummarizeConnections describes the kernel's table of connections as of the last pass. It does not block.
func (c *Controller) SummarizeConnections() conntable.Summary {
	s := c.table.summarize()
	s.Dropped, s.Busy = c.dropped.Load(), c.busy.Load() || c.opts.Sync != nil && c.opts.Sync.MaxLen >= conntable.LongMessage
	s.Heartbeats, s.Silence = c.silence.probing.Load(), time.Duration(c.silence.intervals.Load())*syncProbeInterval
	return s
}

func (t *table) summarize() conntable.Summary {
	p := t.published.Load()
	out := p.counts
	out.Services, out.Longest, out.Removals = len(p.want.Services) > 0, t.longestTimeout(p.spec), t.removals.Load()
	services := t.desired().Services
	for i := range services {
		s := &services[i]
		for j := 0; s.Flags&ipvs.Persistent != 0 && j < len(s.Servers); j++ {
			if d := &s.Servers[j]; d.Weight > 0 {
				out.Persistent += maphash.Comparable(summarySeed, owned.Server{Service: s.Key, Server: d.DestKey})
			}
		}
	}
	return out
}

// longestTimeout returns how long the kernel keeps any entry without a packet.
func (t *table) longestTimeout(s *spec.Spec) time.Duration {
	own, standard := s.Timeouts, conntable.DefaultTimeouts
	longest := max(cmp.Or(own.TCP, standard.TCP), cmp.Or(own.TCPFin, standard.TCPFin), cmp.Or(own.UDP, standard.UDP),
		t.reader.LongestTimeout())
	for i := range s.Services {
		longest = max(longest, time.Duration(s.Services[i].Timeout)*time.Second)
	}
	return longest
}

// summarizeCounts returns the part of a summary that follows from the counts in a listing.
func summarizeCounts(entries []ipvs.ServiceEntry, private uint32) conntable.Summary {
	out := conntable.Summary{Active: make(map[netip.Addr]uint64)}
	var all, unsynced uint64
	for i := range entries {
		s := &entries[i]
		all += s.Stats.CPS
		if s.Flags&ipvs.OnePacket != 0 {
			unsynced += s.Stats.CPS
		}
		for j := range s.Destinations {
			d := &s.Destinations[j]
			out.Moving = out.Moving || d.Weight == 0 && d.Counts.Persistent > 0
			switch {
			case d.Counts.Active == 0 || plan.Private(s.Key, private):
			case d.Forward == ipvs.Masq || s.Protocol == ipvs.SCTP:
				out.Active[netip.Addr{}] += uint64(d.Counts.Active)
			default:
				out.Active[d.Addr] += uint64(d.Counts.Active)
			}
		}
	}
	out.Unsynced = float64(unsynced) / float64(max(all, 1))
	return out
}

// countOpen returns the number of connections in a listing that packets may still refresh: those of TCP that are established, and all flows
// of UDP, which the kernel lists as inactive.
func countOpen(entries []ipvs.ServiceEntry, s *spec.Spec) (n uint64) {
	udpLists := make(map[ipvs.Key]bool)
	for i := range s.Services {
		if x := &s.Services[i]; x.Ports.Protocol == ipvs.UDP {
			udpLists[x.Key] = true
		}
	}
	for i := range entries {
		e := &entries[i]
		udp := e.Protocol == ipvs.UDP || udpLists[e.Key]
		for j := range e.Destinations {
			n += uint64(e.Destinations[j].Counts.Active)
			if udp {
				n += uint64(e.Destinations[j].Counts.Inactive)
			}
		}
	}
	return n
}

func (t *table) openConnections() uint64 { return t.open.Load() }

func (t *table) unsyncedShare() float64 { return t.published.Load().counts.Unsynced }

// slowReading returns the reason why connections are not counted exactly yet, for the status; "" if the table can be read quickly.
func (t *table) slowReading(limit time.Duration) string {
	listed, slow := t.reader.Progress()
	if !slow {
		return ""
	}
	return fmt.Sprintf("waiting at most %[3]s for the kernel to list its table (%[1]d of %[2]d entries), which shows the ended ones",
		listed, max(listed, t.connectionCount()), limit)
}
