package main

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// tick is the time whose packets a site sends at once.
const tick = 20 * time.Millisecond

// client sends the packets of a script.
type client struct {
	script
	flow
	sequence, acknowledged uint32
}

// crowd has the clients of a site.
type crowd struct {
	*rand.Rand
	site     *site
	hash     *slotHash // nil without the shortcut
	clients  []*client
	calendar map[int][]*client // by the tick of their next packet
	used     map[flow]bool
}

func newCrowd(s *site, hash *slotHash) *crowd {
	all := &crowd{site: s, hash: hash, calendar: make(map[int][]*client), used: make(map[flow]bool)}
	all.Rand = rand.New(rand.NewPCG(1, uint64(s.flows)+uint64(s.stay))) // for addresses
	times := rand.New(rand.NewPCG(3, 4))                                // the same for each subject
	for range s.flows / s.parts {
		c := &client{script: script{Rand: times, site: s, now: s.ramp.Seconds() * times.Float64()}}
		all.clients = append(all.clients, c)
		all.schedule(c)
	}
	return all
}

func tickOf(e event) int { return int(e.at / tick.Seconds()) }

func (all *crowd) schedule(c *client) {
	n := tickOf(c.peek())
	all.calendar[n] = append(all.calendar[n], c)
}

// newFlow returns an unused flow whose slot is in the first part of the table.
func (all *crowd) newFlow() flow {
	for {
		n := all.Uint64()
		from, port := [4]byte{198, 18 + byte(n>>16&1), byte(n >> 8), byte(n)}, uint16(32768+n>>32%28232)
		if all.hash != nil && !all.hash.inFirstPart(from, port, all.site.parts) {
			continue
		}
		f := flow{netip.AddrPortFrom(netip.AddrFrom4(from), port), netip.AddrPortFrom(vip4, sitePort)}
		if !all.used[f] {
			all.used[f] = true
			return f
		}
	}
}

// frames returns the packets of a tick. The caller must ask for each tick in turn.
func (all *crowd) frames(n int) (out [][]byte) {
	for _, c := range all.calendar[n] {
		for tickOf(c.peek()) == n {
			e := c.events[0]
			c.events = c.events[1:]
			if e.flags == syn {
				c.flow, c.sequence, c.acknowledged = all.newFlow(), 0, 1
			}
			out = append(out, c.frame(e))
		}
		all.schedule(c)
	}
	delete(all.calendar, n)
	return out
}

// frame returns the next packet of the connection. One with PSH has 20 bytes of data.
func (c *client) frame(e event) []byte {
	size := 0
	if e.flags&psh != 0 {
		size = 20
	}
	if e.answered {
		c.acknowledged += 2000
	}
	frame := c.tcp(e.flags, c.sequence, c.acknowledged, size)
	c.sequence += uint32(size)
	if e.flags&(syn|fin) != 0 {
		c.sequence++
	}
	return frame
}

// connections returns the current flow of each client.
func (all *crowd) connections() (out []flow) {
	for _, c := range all.clients {
		if c.from.IsValid() {
			out = append(out, c.flow)
		}
	}
	return out
}

// wholeSite returns the traffic of a site.
func (c *cable) wholeSite(s *site) (*traffic, error) {
	var hash *slotHash
	if c.shortcut {
		var err error
		hash, err = readSlotHash()
		if err != nil {
			return nil, err
		}
	}
	all, n, begin := newCrowd(s, hash), 0, time.Now()
	return &traffic{warm: s.warm, measured: s.measured, connections: all.connections, round: func(time.Duration) {
		for frames := range slices.Chunk(all.frames(n), batch) {
			c.inject(frames)
			c.pump(0)
		}
		n++
		c.pump(time.Duration(n)*tick - time.Since(begin))
	}}, nil
}
