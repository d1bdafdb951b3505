package probe

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

// countingPoller counts the probes that a Poller has run to their end.
type countingPoller struct {
	*Poller
	mu      sync.Mutex
	decided int
}

func (c *countingPoller) Wait(until time.Time) []*healthcheck.Polled {
	ended := c.Poller.Wait(until)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range ended {
		if p.Resume == nil {
			c.decided++
		}
	}
	return ended
}

func newCountingPoller(t *testing.T, p *Prober) *countingPoller {
	t.Helper()
	poller, err := NewPoller(p)
	if err != nil {
		t.Fatal(err)
	}
	return &countingPoller{Poller: poller}
}

// serviceWith returns a specification with one service, whose real servers have a check that runs once.
func serviceWith(c spec.Check, servers ...netip.AddrPort) *spec.Spec {
	c.Path, c.Interval, c.Fast, c.Rise, c.Fall = spec.PathRIP, time.Hour, time.Hour, 1, 1
	svc := spec.Service{Name: "web", Checks: []spec.Check{c}}
	for _, a := range servers {
		d := ipvs.Destination{DestKey: ipvs.DestKey{Addr: a.Addr(), Port: a.Port()}, Weight: 1}
		svc.RealServers = append(svc.RealServers, spec.RealServer{Name: a.String(), Destination: d})
	}
	return &spec.Spec{Services: []spec.Service{svc}}
}

// startEngine runs an engine, and returns it with a function that waits until all real servers have a state.
func startEngine(t *testing.T, o health.Options, s *spec.Spec) (e *health.Engine, await func() map[ipvs.DestKey]health.Verdict) {
	t.Helper()
	e = health.New(o)
	runtest.Start(t, e.Run)
	e.SetSpec(s)
	return e, func() map[ipvs.DestKey]health.Verdict {
		for {
			select {
			case <-e.Viewed():
			case <-time.After(30 * time.Second):
				t.Fatal("no result")
			}
			servers, unknown := e.View()[ipvs.Key{}].Servers, false
			for _, v := range servers {
				unknown = unknown || v.State == health.Unknown
			}
			if !unknown {
				return servers
			}
		}
	}
}

// outcome runs a check once, and returns everything that users and the engine see of it.
func outcome(t *testing.T, o health.Options, c spec.Check, server netip.AddrPort) string {
	t.Helper()
	e, await := startEngine(t, o, serviceWith(c, server))
	key := ipvs.DestKey{Addr: server.Addr(), Port: server.Port()}
	v := await()[key]
	last := e.LastChecks()[ipvs.Key{}][key]
	return fmt.Sprintf("%s, weight %d, reply %q, replied %t, cause %q: %s",
		v.State, v.Weight, last.Reply, last.Replied, last.Cause, last.Error)
}

// Steps of a scripted server other than text to send.
const (
	reset = "<reset>"
	stall = "<stall>" // until the client closes
)

// scripted serves connections: it reads a request, and sends the parts with pauses between them. requests returns the requests so far.
func scripted(t *testing.T, parts []string) (address netip.AddrPort, requests func() []string) {
	var mu sync.Mutex
	var seen []string
	l := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		r, request := bufio.NewReader(c), ""
		for !strings.HasSuffix(request, "\r\n\r\n") {
			line, err := r.ReadString('\n')
			if request += line; err != nil {
				return
			}
		}
		mu.Lock()
		seen = append(seen, request)
		mu.Unlock()
		for i, part := range parts {
			if i > 0 {
				time.Sleep(10 * time.Millisecond) // the result must be the same whether or not the parts arrive together
			}
			switch part {
			case reset:
				_ = c.(*net.TCPConn).SetLinger(0)
			case stall:
				_, _ = io.Copy(io.Discard, r)
			default:
				_, _ = io.WriteString(c, part)
			}
		}
	})
	return l.Addr().(*net.TCPAddr).AddrPort(), func() []string {
		mu.Lock()
		defer mu.Unlock()
		return append([]string(nil), seen...)
	}
}

func TestPollerHasTheResultsOfProberForHTTP(t *testing.T) {
	const ok, chunked = "HTTP/1.1 200 OK\r\n", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
	body, weighted := checks.Request{Body: "ready$"}, checks.Request{WeightHeader: "X-Weight"}
	var slow sync.WaitGroup
	defer slow.Wait()
	for name, c := range map[string]struct {
		check  checks.Request
		parts  []string
		want   string // in the outcome
		polled bool   // the Poller must not need the Prober
	}{
		"plain":          {parts: []string{ok + "Content-Length: 2\r\n\r\nok"}, want: `up, weight 1, reply "200"`, polled: true},
		"request":        {checks.Request{URI: "/a?b", Host: "x", Headers: "A: 1\nA: 2\nUser-Agent: x"}, []string{ok + "\r\n"}, "up", true},
		"post":           {checks.Request{Method: "POST"}, []string{ok + "\r\n"}, "up", true},
		"head":           {checks.Request{Method: "HEAD", Body: "^$"}, []string{ok + "Content-Length: 9\r\n\r\n", stall}, "up", true},
		"invalid header": {check: checks.Request{Headers: "A B: 1"}, want: "invalid header"},
		"status":         {body, []string{"HTTP/1.0 503 No\r\n\r\n", stall}, `"bad_reply": status 503`, true},
		"redirect":       {parts: []string{"HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n"}, want: `"302"`, polled: true},
		"endless body":   {parts: []string{chunked, stall}, want: "up", polled: true},
		"weight":         {weighted, []string{ok + "x-weight: 7\r\n\r\n"}, "up, weight 7", true},
		"weight 0":       {weighted, []string{"HTTP/1.1 503 No\r\nX-Weight: 0\r\n\r\n"}, `up, weight 0, reply "503"`, true},
		"bad weight":     {weighted, []string{ok + "X-Weight: 1\r\nX-Weight: 2\r\n\r\n"}, "expected one whole number", true},
		"late weight":    {weighted, []string{ok, "X-Weight: 7\r\n\r", "\n"}, "up, weight 7", false},
		"body":           {body, []string{ok + "Content-Length: 5\r\n\r\n", "ready", stall}, "up", true},
		"wrong body":     {body, []string{ok + "Content-Length: 6\r\n\r\nready", "?"}, "do not match", true},
		"until close":    {body, []string{ok + "\r\nready", "?"}, "do not match", true},
		"many chunks":    {body, []string{chunked, "2\r\nre\r", "\n3", "\r\nady\r\n", "0\r\n", "A: b\r\n", "\r\n", stall}, "up", false},
		"bad chunk":      {body, []string{chunked + "x\r\n", stall}, "down", false},
		"long body":      {body, []string{ok + "\r\n" + strings.Repeat("x", 40<<10) + "ready"}, "up", false},
		"too long body":  {body, []string{ok + "\r\n" + strings.Repeat("x", checks.MaxBody) + "ready"}, "do not match", false},
		"short body":     {body, []string{ok + "Content-Length: 9\r\n\r\nready"}, "closed without an answer", false},
		"reset body":     {body, []string{ok + "\r\nready", reset}, "connection reset", false},
		"stalled body":   {body, []string{ok + "\r\nready", stall}, `reply "200", replied false, cause "timeout"`, true},
		"early hints":    {parts: []string{"HTTP/1.1 103 Early Hints\r\n\r\n", "HTTP/1.1 500 No\r\n\r\n"}, want: "status 500"},
		"upgrade":        {parts: []string{"HTTP/1.1 101 Switching Protocols\r\n\r\n"}, want: "status 101"},
		"bare newlines":  {parts: []string{"HTTP/1.1 200 OK\nA: b\n\n", stall}, want: "up"},
		"long header":    {parts: []string{ok + "A: " + strings.Repeat("x", maxHeader) + "\r\n\r\n", stall}, want: "exceeded"},
		"two lengths":    {parts: []string{ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab"}, want: "Content-Length"},
		"not HTTP":       {parts: []string{"SSH-2.0-server\r\n\r\n"}, want: "malformed"},
		"closed":         {want: "closed without an answer"},
		"reset":          {parts: []string{reset}, want: "connection reset"},
		"silent":         {parts: []string{stall}, want: `"timeout": connected, but no answer within 1s`, polled: true},
		"stalled header": {parts: []string{ok, stall}, want: `"timeout"`},
	} {
		slow.Go(func() {
			t.Run(name, func(t *testing.T) {
				check := spec.Check{Check: checks.Check{Kind: checks.HTTP, Timeout: 20 * time.Second, HTTP: withDefaults(c.check)}}
				if strings.Contains(c.want, "timeout") {
					check.Timeout = time.Second
				}
				server, requests := scripted(t, c.parts)
				poller := newCountingPoller(t, new(Prober))
				want := outcome(t, health.Options{Prober: new(Prober)}, check, server)
				got := outcome(t, health.Options{Prober: poller.prober, Poller: poller}, check, server)
				if got != want || !strings.Contains(got, c.want) {
					t.Errorf("Poller: %s\nProber: %s\nwant:   %s", got, want, c.want)
				}
				if r := requests(); len(r) != 0 && (len(r) != 2 || r[0] != r[1]) {
					t.Errorf("requests: %q", r)
				}
				poller.mu.Lock()
				defer poller.mu.Unlock()
				if c.polled && poller.decided != 1 {
					t.Error("the Poller has left the probe to the Prober")
				}
			})
		})
	}
}

func withDefaults(h checks.Request) checks.Request {
	if h.Method == "" {
		h.Method = "GET"
	}
	if h.URI == "" {
		h.URI = "/"
	}
	h.Status = checks.DefaultStatus
	return h
}

func TestPollerHasTheResultsOfProberForTCP(t *testing.T) {
	type closed struct {
		from netip.Addr
		err  error
	}
	ends := make(chan closed, 10)
	open := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		_, err := c.Read(make([]byte, 1))
		ends <- closed{c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr(), err}
	}).Addr().(*net.TCPAddr).AddrPort()
	source := netip.MustParseAddr("127.0.0.7")
	for _, c := range []struct {
		server netip.AddrPort
		bind   netip.Addr
		want   string
	}{
		{open, source, "up"},
		{nettest.Free(t), netip.Addr{}, `replied true, cause "refused": connection refused`},
		{open, netip.IPv6Loopback(), "down"},
	} {
		check := spec.Check{Check: checks.Check{Kind: checks.TCP, Timeout: 20 * time.Second}, Bind: c.bind}
		poller := newCountingPoller(t, new(Prober))
		want := outcome(t, health.Options{Prober: new(Prober)}, check, c.server)
		got := outcome(t, health.Options{Prober: poller.prober, Poller: poller}, check, c.server)
		if got != want || !strings.Contains(got, c.want) {
			t.Errorf("Poller: %s\nProber: %s\nwant:   %s", got, want, c.want)
		}
	}
	for range 2 {
		if end := <-ends; end.from != source || !errors.Is(end.err, syscall.ECONNRESET) {
			t.Errorf("a connection from %s ended with %v, want a reset from %s", end.from, end.err, source)
		}
	}
}

// A silent agent shortens the timeout of a probe that is already running.
func TestPollerFollowsSilentAgent(t *testing.T) {
	asked := make(chan struct{}, 10)
	server := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		asked <- struct{}{}
		_, _ = io.Copy(io.Discard, c)
	}).Addr().(*net.TCPAddr).AddrPort()
	poller := newCountingPoller(t, new(Prober))
	check := spec.Check{Check: checks.Check{Kind: checks.HTTP, Timeout: time.Hour, HTTP: withDefaults(checks.Request{})}}
	e, await := startEngine(t, health.Options{Prober: poller.prober, Poller: poller}, serviceWith(check, server))
	<-asked
	e.SetAgents(map[netip.Addr]health.Agent{server.Addr(): {Late: true, Silent: true}})
	for _, v := range await() {
		if v.State != health.Down || v.Cause != healthcheck.CauseHostGone || e.Probes() != 1 {
			t.Errorf("after %d probes: %+v", e.Probes(), v)
		}
	}
}

// More servers than fit into a burst, a list of events, or the limit of running probes.
func TestPollerWithManyServers(t *testing.T) {
	open := func() int {
		files, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Fatal(err)
		}
		return len(files)
	}
	before := open()
	t.Run("probes", func(t *testing.T) {
		port := nettest.Serve(t, "tcp", "0.0.0.0:0", func(c net.Conn) {
			_, _ = c.Read(make([]byte, 1024))
			if c.LocalAddr().(*net.TCPAddr).AddrPort().Addr().As16()[15]%2 == 0 { // makes the Poller hand it to the Prober
				_, _ = io.WriteString(c, "HTTP/1.1 100 Continue\r\n\r\n")
			}
			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		}).Addr().(*net.TCPAddr).AddrPort().Port()
		var servers []netip.AddrPort
		for i := range 250 {
			servers = append(servers, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, byte(i + 1)}), port))
		}
		poller := newCountingPoller(t, new(Prober))
		check := spec.Check{Check: checks.Check{Kind: checks.HTTP, Timeout: 20 * time.Second, HTTP: withDefaults(checks.Request{})}}
		_, await := startEngine(t, health.Options{Prober: poller.prober, Poller: poller, InFlight: 100}, serviceWith(check, servers...))
		for k, v := range await() {
			if v.State != health.Up {
				t.Errorf("%s is %s: %s", k, v.State, v.Reason)
			}
		}
	})
	if after := open(); after > before+10 { // other tests may open or close a few
		t.Errorf("%d open files before, %d after", before, after)
	}
}

// If the engine is busy until after the deadline, a server that has done its part in time does not fail.
func TestPollerDoesNotBlameServerForOwnDelay(t *testing.T) {
	server, _ := scripted(t, []string{"HTTP/1.1 200 OK\r\n\r\n"})
	poller := newCountingPoller(t, new(Prober))
	defer poller.Close()
	for _, kind := range []checks.Kind{checks.TCP, checks.HTTP} {
		check := spec.Check{Check: checks.Check{Kind: kind, HTTP: withDefaults(checks.Request{})}}
		p := &healthcheck.Polled{Target: healthcheck.Target{Check: check, Place: spec.Place{To: server}}, Deadline: time.Now().Add(-time.Second)}
		if !poller.Start(p) {
			t.Fatal("not started")
		}
		poller.polled = time.Now().Add(-time.Minute)
		poller.running[poller.serial].started = poller.polled
		if ended := poller.Wait(time.Now().Add(time.Minute)); len(ended) != 1 || p.Err != nil || p.Resume != nil {
			t.Errorf("%s: %d ended, with %v", kind, len(ended), p.Err)
		}
	}
}
