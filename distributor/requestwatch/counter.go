// Package requestwatch decides from the outcomes of a distributor's requests whether its clients are served. It moves no traffic.
package requestwatch

import (
	"net/netip"
	"sync/atomic"
)

// Outcome is how a request or a TCP connection has ended.
type Outcome uint8

// Outcomes.
const (
	Served      Outcome = iota
	Invalid             // the client is the cause, as with status 4xx
	Failed              // no response of a real server has arrived completely
	ServerError         // a real server has responded with status 5xx
	outcomes
)

// buckets is the number of clients that can be distinguished. Clients that share a bucket count as one.
const buckets = 64

// Client is the bucket of a client.
type Client uint8

// ClientOf returns the bucket of an IPv4 address, or of the /64 of an IPv6 address. Neighbours get different ones.
func ClientOf(a netip.Addr) (c Client) {
	b := a.As16()
	network := b[:8]
	if a.Unmap().Is4() {
		network = b[12:]
	}
	for _, x := range network {
		c = c*37 + Client(x+x/buckets*11)
	}
	return c % buckets
}

// Counter counts outcomes by client. One goroutine may call Add, and another one [Samples.Take].
type Counter struct {
	counts atomic.Pointer[[buckets][outcomes]atomic.Uint32] // nil until it is used
	cause  atomic.Pointer[Cause]
}

// Cause explains a failure to the operator.
type Cause struct{ Text, Fix string }

// FixServer is the advice if a real server fails requests.
const FixServer = "read the log of the program on the real server; drover server drain takes a server out"

var serverError = &Cause{Text: "a real server responded with status 5xx", Fix: FixServer}

// Add counts an outcome. cause must be non-nil for Failed.
func (c *Counter) Add(client Client, o Outcome, cause *Cause) {
	if c.counts.Load() == nil {
		c.counts.Store(new([buckets][outcomes]atomic.Uint32))
	}
	if o == Failed {
		c.cause.Store(cause)
	}
	c.counts.Load()[client][o].Add(1)
}

// Subject is a route or a real server, with its pool. The zero value represents connections that were closed without a route.
type Subject struct{ Pool, Route, Server string }

// Samples has the outcomes of one interval; nil for a subject that is still configured, but idle.
type Samples map[Subject]*sample

// Take moves the outcomes of a counter to the samples.
func (all Samples) Take(of Subject, c *Counter) {
	counts := c.counts.Load()
	if counts == nil {
		return
	}
	s := all[of]
	for client := range counts {
		for o := range outcomes {
			if counts[client][o].Load() == 0 {
				continue
			}
			if s == nil {
				s = new(sample)
			}
			n := counts[client][o].Swap(0)
			s.counts[client][o] += n
			s.total[o] += n
			if o == Failed {
				s.cause = c.cause.Load()
			}
		}
	}
	all[of] = s
}
