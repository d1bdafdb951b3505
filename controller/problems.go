package controller

import (
	"fmt"
	"time"

	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Problem is a fault on the path of clients that health checks do not detect.
type Problem struct {
	Code    ProblemCode `json:"code"`
	Service string      `json:"service"`          // name
	Server  string      `json:"server,omitempty"` // name; "" if the problem affects the whole service
	Text    string      `json:"text"`
	Fix     string      `json:"fix,omitempty"`
	Outage  bool        `json:"outage,omitempty"` // no client of the service is served
}

// ProblemCode is the kind of a [Problem].
type ProblemCode string

// Kinds of problems.
const (
	NoReplies     ProblemCode = "no-replies"     // of a real server with masquerading
	MixedFamilies ProblemCode = "mixed-families" // in combination with connection synchronisation
	PortsUnmarked ProblemCode = "ports-unmarked"
)

const (
	// minUnanswered is the number of packets without any reply from which a server counts as silent: the SYNs of several
	// clients, or the retransmissions of one. Fewer may be in transit.
	minUnanswered = 3
	// unansweredFor is how long a server counts as silent after the last new connection.
	unansweredFor = 2 * time.Minute
)

// replyCounter follows the kernel's counters of a real server with masquerading, whose replies must pass through this director.
type replyCounter struct {
	replied ipvs.Stats // when the replies last increased
	latest  ipvs.Stats
	tried   time.Time // when the connections last increased
}

// step returns the counter after a listing.
func (c replyCounter) step(s ipvs.Stats, now time.Time) replyCounter {
	if s.Connections > c.latest.Connections {
		c.tried = now
	}
	if s.OutPackets != c.latest.OutPackets || s.InPackets < c.latest.InPackets || now.Sub(c.tried) > unansweredFor {
		c.replied = s
	}
	c.latest = s
	return c
}

// unanswered returns the number of connections since the last reply, if there is enough evidence that replies do not return.
func (c replyCounter) unanswered() uint64 {
	if c.latest.InPackets-c.replied.InPackets < minUnanswered {
		return 0
	}
	return c.latest.Connections - c.replied.Connections
}

// replyCounters has the counters of all real servers with masquerading.
type replyCounters map[owned.Server]replyCounter

// observe returns the counters after a listing.
func (r replyCounters) observe(entries []ipvs.ServiceEntry, now time.Time) replyCounters {
	next := make(replyCounters)
	for i := range entries {
		for j := range entries[i].Destinations {
			d := &entries[i].Destinations[j]
			if d.Forward != ipvs.Masq || d.Weight == 0 {
				continue
			}
			k := owned.Server{Service: entries[i].Key, Server: d.DestKey}
			c, known := r[k]
			if !known {
				c = replyCounter{replied: d.Stats, latest: d.Stats}
			}
			next[k] = c.step(d.Stats, now)
		}
	}
	return next
}

// problems returns the real servers of a TCP service whose replies do not return. With other protocols, silence may be normal.
func (r replyCounters) problems(s *spec.Service, view health.View, serving int) (out []Problem) {
	if s.Transport() != ipvs.TCP {
		return nil
	}
	for i := range s.RealServers {
		d := &s.RealServers[i]
		n := r[owned.Server{Service: s.Key, Server: d.DestKey}].unanswered()
		if v := view[s.Key]; n == 0 || v != nil && v.Servers[d.DestKey].State == health.Down {
			continue
		}
		out = append(out, Problem{Code: NoReplies, Service: s.Name, Server: d.Name,
			Text: fmt.Sprintf("no replies of %s return through this director (connections without a reply: %d)", d.Name, n),
			Fix: "masquerading requires that the director is the server's gateway, that its FORWARD rules accept the replies, " +
				"and that clients are outside the servers' subnet; run drover doctor"})
	}
	for i := range out {
		out[i].Outage = len(out) >= serving
	}
	return out
}

// problems returns the faults that the table and its counters reveal.
func (t *table) problems(view health.View) (out []Problem) {
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		if why := s.MixedFamilies(); why != "" && t.opts.Sync != nil {
			out = append(out, Problem{Code: MixedFamilies, Service: s.Name, Text: why})
		}
		if have := t.have.Find(s.Key); have != nil && len(t.replies) > 0 {
			serving := 0
			for j := range have.Servers {
				serving += int(min(have.Servers[j].Weight, 1))
			}
			out = append(out, t.replies.problems(s, view, serving)...)
		}
	}
	return out
}
