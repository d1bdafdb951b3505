package main

import (
	"math"
	"math/rand/v2"
	"time"
)

// site describes the packets that the clients of a whole site send. Its numbers are assumptions, not measurements of a real site. The
// times of scripts are seconds.
//
// On all sites, a round trip has a median of 40 ms. A connection begins with SYN, ACK and the three packets of TLS 1.3, and ends with an
// alert, FIN and ACK. A download runs at 20 Mbit/s, and the client acknowledges every fourth segment. The number of flows is constant.
type site struct {
	flows int
	// The guest can forward about 100,000 packets in one of its seconds. So only the flows in the first of this many parts of the shortcut's
	// table send. They meet the same competition for their slots as among all flows. The limit is 512, which leaves the slots that the
	// director samples.
	parts                int
	ramp, warm, measured time.Duration // the first connections begin within ramp
	stay                 float64       // the mean duration of a connection, for step
	// step adds some packets of a connection, and reports whether more follow.
	step func(*script) bool
}

var sites = map[string]site{
	"https":     {500_000, 512, 40 * time.Second, 80 * time.Second, 40 * time.Second, 0, (*script).browse},
	"video":     {500_000, 512, 4 * time.Second, 6 * time.Second, 12 * time.Second, 300, (*script).watchVideo},
	"paced":     {250_000, 512, time.Second, 5 * time.Second, syncCycle, 600, (*script).play},
	"websocket": {3000, 1, 30 * time.Second, 70 * time.Second, 30 * time.Second, 1800, (*script).chat},
}

// event is a packet of a client. answered is set if it acknowledges new data.
type event struct {
	at       float64
	flags    byte
	answered bool
}

// script generates the packets of one connection after another.
type script struct {
	*rand.Rand
	site          *site
	now, end, rtt float64
	open          bool
	events        []event // generated, but not yet sent
}

// peek returns the next packet.
func (s *script) peek() event {
	for len(s.events) == 0 {
		switch {
		case !s.open:
			s.connect()
		case !s.site.step(s):
			s.disconnect()
		}
	}
	return s.events[0]
}

func (s *script) send(after float64, flags byte, answered bool) {
	s.now += after
	s.events = append(s.events, event{s.now, flags, answered})
}

func (s *script) logNormal(median, sigma float64) float64 {
	return median * math.Exp(sigma*s.NormFloat64())
}

func (s *script) connect() {
	s.open, s.rtt, s.end = true, min(s.logNormal(0.04, 0.6), 0.5), s.now+s.site.stay*s.ExpFloat64()
	s.send(0, syn, false)
	s.send(s.rtt, ack, false)
	s.send(0, psh|ack, false)
	s.send(s.rtt, ack, true)
	s.send(0.002, psh|ack, false)
}

func (s *script) disconnect() {
	s.open = false
	s.send(0.01, psh|ack, false)
	s.send(0, fin|ack, false)
	s.send(s.rtt, ack, true)
}

func (s *script) request(bytes float64) {
	const acknowledged, rate = 4 * fullSegment, 20e6 / 8
	s.send(0.01, psh|ack, false)
	s.now += s.rtt + 0.02
	for ; bytes > 0; bytes -= acknowledged {
		s.send(acknowledged/rate, ack, true)
	}
}

// browse loads a page. On average, a connection has 2 pages of 4 requests, 8 s apart (median). A response has a median of 8 kB and a mean
// of 40 kB. 40 % of the connections then close at once, and the others after 60 s, with one keep-alive probe.
func (s *script) browse() bool {
	for more := true; more; more = s.Float64() < 0.75 {
		s.request(min(s.logNormal(8e3, 1.8), 5e6))
	}
	if s.Float64() < 0.5 {
		s.now += min(s.logNormal(8, 1), 55)
		return true
	}
	if s.Float64() < 0.6 {
		s.send(45, ack, false)
		s.now += 15
	}
	return false
}

// watchVideo loads 1 MB, once in 4 s.
func (s *script) watchVideo() bool {
	next := s.now + 3.5 + s.Float64()
	s.request(1e6)
	s.now = max(s.now, next)
	return s.now < s.end
}

// play sends 25 packets a second without bursts, like games and calls.
func (s *script) play() bool {
	s.send(0.035+0.01*s.Float64(), ack, true)
	return s.now < s.end
}

// chat covers 30 s of a WebSocket: a message in 15 s on average, and then a ping whose reply is acknowledged.
func (s *script) chat() bool {
	ping := s.now + 30
	for wait := 15 * s.ExpFloat64(); s.now+wait < ping; wait = 15 * s.ExpFloat64() {
		s.send(wait, ack, true)
	}
	s.send(ping-s.now, psh|ack, false)
	s.send(s.rtt, ack, true)
	return s.now < s.end
}
