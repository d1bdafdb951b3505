package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/loop"
)

// generator plays the clients and the servers of a proxy on one event loop. During a measurement, it polls without sleeping. It thus
// behaves like other machines: the proxy never pays for waking it.
type generator struct {
	loop              *loop.Loop
	stopped           chan error
	plain, secure, h2 int // ports of the servers

	trial   *trial        // nil between measurements
	delayed []delayedWork // responses, oldest first
}

type delayedWork struct {
	due time.Time
	do  func()
}

// workload describes the clients of a table.
type workload struct {
	connections, streams int // streams is 0 for HTTP/1.1
	tls                  bool
	site                 bool // it goes to the proxy's configuration for a site
	reconnects           bool // one connection per request
	grpc, streaming      bool // streaming: messages go back and forth on lasting streams
	files                bool // the file server responds, and needs the generator's CPU
	stalled              int  // downloads of other clients that do not read
	paths                []string
	fields               [][2]string
	size                 int  // of a response body
	compressed           bool // responses must have a Content-Encoding
}

const (
	// serverDelay is the time that servers need at fixed rates, so that request and response wake the proxy separately. Latencies exclude it.
	serverDelay = time.Millisecond
	warmUp      = 100 * time.Millisecond
	// minRequests prolongs measurements at low rates.
	minRequests = 200
)

func newGenerator(certificate tls.Certificate) (*generator, error) {
	l, err := loop.New(0, loop.Probe() == nil, slog.Default())
	if err != nil {
		return nil, err
	}
	g := &generator{loop: l, stopped: make(chan error, 1)}
	l.Panicked = func() { g.fail(loop.ErrPanic) }
	err = g.listen(certificate)
	go func() { g.stopped <- l.Run() }()
	if err != nil {
		return nil, errors.Join(err, g.close())
	}
	return g, nil
}

func (g *generator) close() error {
	g.loop.Stop()
	return <-g.stopped
}

// fail ends the current measurement, if any.
func (g *generator) fail(err error) {
	if g.trial != nil {
		g.trial.end(sample{}, err)
	}
}

// respond calls do when the server has processed a request.
func (g *generator) respond(do func()) {
	if t := g.trial; t == nil || t.rate == 0 {
		do()
		return
	}
	g.delayed = append(g.delayed, delayedWork{time.Now().Add(serverDelay), do})
}

// trial is one measurement. Except for result, it belongs to the loop.
type trial struct {
	*workload
	g      *generator
	to     netip.AddrPort
	pid    int     // of the proxy
	rate   float64 // requests per second; 0: each slot sends its next request at once
	length time.Duration
	result chan outcome

	open      map[*loop.Conn]bool
	idle      []*slot // oldest first
	unproven  int     // slots without a response so far
	turn      int     // index of the next path
	random    *rand.Rand
	due       time.Time // of the next request
	from      time.Time // end of the warm-up; zero while there are unproven slots
	began     usage     // zero before from
	latencies []float64 // seconds
	content   int64     // bytes of bodies
}

type outcome struct {
	sample
	err error
}

// slot has one request at a time: it is an HTTP/1.1 connection, or a place for an HTTP/2 stream.
type slot struct {
	send     func(path string)
	due      time.Time
	proven   bool
	received int  // bytes of the body
	encoded  bool // the response has a Content-Encoding
}

// measure runs a workload against the proxy with this process ID. With a rate, requests arrive as a Poisson process, and their latency
// counts from the time at which they were due.
func (g *generator) measure(ctx context.Context, w *workload, port, pid int, rate float64, length time.Duration) (sample, error) {
	if rate > 0 {
		length = max(length, time.Duration(minRequests/rate*float64(time.Second)))
	}
	t := &trial{
		workload: w, g: g, to: netip.AddrPortFrom(loopback, uint16(port)), pid: pid, rate: rate, length: length,
		result: make(chan outcome, 1), open: map[*loop.Conn]bool{}, random: rand.New(rand.NewPCG(1, 2)),
	}
	ctx, cancel := context.WithTimeoutCause(ctx, length+30*time.Second, errors.New("some requests got no response"))
	defer cancel()
	if !g.loop.Do(t.start) {
		return sample{}, errors.New("the load generator has stopped")
	}
	defer context.AfterFunc(ctx, func() { g.loop.Do(func() { t.end(sample{}, context.Cause(ctx)) }) })()
	o := <-t.result
	return o.sample, o.err
}

var loopback = netip.MustParseAddr("127.0.0.1")

// start gives each slot a first request, so that the proxy has opened its connections before the measurement.
func (t *trial) start() {
	t.g.trial, t.unproven = t, t.connections*max(t.streams, 1)
	for range t.connections {
		if t.streams > 0 {
			t.openHTTP2()
		} else {
			t.openHTTP1()
		}
	}
	if !t.files {
		t.g.loop.Later(t)
	}
}

// dial opens a connection to the proxy, and reports whether that has succeeded.
func (t *trial) dial(c *loop.Conn, h loop.Handler, protocol string) bool {
	if !t.active() {
		return false
	}
	if err := t.g.loop.Dial(c, t.to, h); err != nil {
		t.end(sample{}, err)
		return false
	}
	t.open[c] = true
	if t.tls {
		c.SecureClient(&tls.Config{
			InsecureSkipVerify: true, ServerName: "localhost", NextProtos: []string{protocol}, CurvePreferences: []tls.CurveID{tls.X25519},
		}, func(tls.ConnectionState, error) {}) // the handler gets the error
	}
	return true
}

func (t *trial) active() bool { return t.g.trial == t }

func (t *trial) request(s *slot, due time.Time) {
	s.due, s.received, s.encoded = due, 0, false
	t.turn++
	s.send(t.paths[t.turn%len(t.paths)])
}

// receive counts n bytes of a response body.
func (t *trial) receive(s *slot, n int) {
	s.received += n
	t.content += int64(n)
}

// complete checks and counts a response.
func (t *trial) complete(s *slot) {
	if s.encoded != t.compressed || s.received == 0 || !s.encoded && s.received != t.size {
		t.end(sample{}, fmt.Errorf("got a body of %d bytes, compressed: %t; want %d bytes before compression, compressed: %t",
			s.received, s.encoded, t.size, t.compressed))
		return
	}
	now := time.Now()
	took := now.Sub(s.due)
	if t.rate > 0 {
		took -= serverDelay
	}
	t.latencies = append(t.latencies, took.Seconds())
	if !s.proven {
		s.proven = true
		t.unproven--
	}
	t.idle = append(t.idle, s)
	if t.files { // the loop does not poll
		t.advance(now)
	}
}

// Continue implements [loop.Task].
func (t *trial) Continue() {
	if t.active() {
		t.advance(time.Now())
		t.g.loop.Later(t)
	}
}

// advance changes to the next phase, and sends the requests and responses that are due.
func (t *trial) advance(now time.Time) {
	for g := t.g; len(g.delayed) > 0 && !g.delayed[0].due.After(now); g.delayed = g.delayed[1:] {
		g.delayed[0].do()
	}
	switch {
	case t.unproven > 0:
		return
	case t.from.IsZero():
		t.due, t.from = now, now.Add(warmUp)
	case t.began.at.IsZero() && now.After(t.from):
		t.began = usageOf(t.pid)
		t.due, t.latencies, t.content = t.began.at, t.latencies[:0], 0
	case !t.began.at.IsZero() && now.Sub(t.began.at) >= t.length && len(t.latencies) > 0:
		t.end(t.sample(), nil)
	}
	for t.active() && len(t.idle) > 0 && (t.rate == 0 || !t.due.After(now)) {
		s, due := t.idle[0], now
		t.idle = t.idle[1:]
		if t.rate > 0 {
			due, t.due = t.due, t.due.Add(time.Duration(t.random.ExpFloat64()/t.rate*float64(time.Second)))
		}
		t.request(s, due)
	}
}

func (t *trial) sample() sample {
	u, n := usageOf(t.pid), float64(len(t.latencies))
	took, cpu := u.at.Sub(t.began.at).Seconds(), u.proxy-t.began.proxy
	slices.Sort(t.latencies)
	s := sample{
		Rate: n / took, Busy: cpu / took, Bytes: float64(t.content) / n, Foreign: max(u.foreign-t.began.foreign, 0) / took,
		P50: t.latencies[len(t.latencies)/2],
	}
	if t.files { // few responses complete, so the incomplete ones matter
		s.Rate, s.Bytes = float64(t.content)/float64(t.size)/took, float64(t.size)
		s.Machine = (u.machine - t.began.machine) / took / s.Rate
	}
	s.CPU = s.Busy / s.Rate
	if n >= 100 {
		s.P99 = &t.latencies[len(t.latencies)*99/100]
	}
	return s
}

// end closes the connections, and reports the result. Only the first call has an effect.
func (t *trial) end(s sample, err error) {
	if !t.active() {
		return
	}
	t.g.trial = nil
	for c := range t.open {
		c.Abort()
	}
	delayed := t.g.delayed
	t.g.delayed = nil
	for _, d := range delayed {
		d.do()
	}
	t.result <- outcome{s, err}
}

// usage is the CPU time that has been used so far, in seconds.
type usage struct {
	at                      time.Time
	proxy, machine, foreign float64 // foreign: by processes that do not belong to the benchmark
}

func usageOf(proxy int) usage {
	u := usage{machine: busy(), proxy: used(proxy)}
	u.foreign = u.machine - used(os.Getpid())
	u.at = time.Now()
	return u
}

// peer is the common part of the generator's connections.
type peer struct {
	loop.Conn
	held []byte // an incomplete header or frame
}

// parse calls next with the unprocessed data until it returns 0 bytes or an error.
func (p *peer) parse(b []byte, next func([]byte) (int, error)) error {
	if len(p.held) > 0 {
		p.held = append(p.held, b...)
		b = p.held
	}
	for len(b) > 0 && !p.Closed() {
		n, err := next(b)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		b = b[n:]
	}
	p.held = append(p.held[:0], b...)
	return nil
}

func (*peer) Drained() {}
func (*peer) Passed()  {}
func (*peer) Expired() {}
