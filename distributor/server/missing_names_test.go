package server

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// container is a real server whose name has the address 127.0.0.1, with the TTL that Docker gives.
type container struct {
	code    atomic.Int32 // of the responses for its name
	lookups atomic.Int32
	queried atomic.Int64 // when the latest lookup began, in Unix milliseconds
	address string
}

// countQuery counts a lookup, unless the query is a retry. The resolver sends those at once after REFUSED or SERVFAIL, and lookups are a
// second apart.
func (c *container) countQuery() {
	if now := time.Now().UnixMilli(); now-c.queried.Load() > 500 {
		c.queried.Store(now)
		c.lookups.Add(1)
	}
}

// serveNames makes the distributors of a test resolve the names in containers.
func serveNames(t *testing.T, containers *sync.Map) {
	t.Helper()
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{PacketConn: c, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		q := query.Question[0]
		found, _ := containers.Load(q.Name)
		x := found.(*container)
		m := new(dns.Msg).SetRcode(query, int(x.code.Load()))
		m.Authoritative = true
		if q.Qtype == dns.TypeA {
			x.countQuery()
		}
		if q.Qtype == dns.TypeA && m.Rcode == dns.RcodeSuccess {
			m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass, Ttl: 600}, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(m)
	})}
	go func() { _ = server.ActivateAndServe() }()
	nameServer = c.LocalAddr().String()
	t.Cleanup(func() {
		nameServer = ""
		c.Close()
	})
}

// run serves an application at the address of the container.
func (c *container) run(t *testing.T, name string) (stop func()) {
	t.Helper()
	l, err := net.Listen("tcp", c.address)
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) })}
	go func() { _ = s.Serve(l) }()
	stop = func() {
		l.Close()
		s.Close()
	}
	t.Cleanup(stop)
	return stop
}

// awaitLookups returns when the distributor has processed a lookup that began after the call.
func (c *container) awaitLookups(t *testing.T) {
	t.Helper()
	before := c.lookups.Load()
	polltest.Until(t, "further lookups", func() bool { return c.lookups.Load() >= before+2 })
}

// The address of a stopped container goes to the next one that starts.
func TestAddressOfAMissingName(t *testing.T) {
	var containers sync.Map
	serveNames(t, &containers)
	const slowToFall = "checks: {type: tcp, interval: 500ms, fall: 100, fast_interval: 500ms}, "
	var all sync.WaitGroup
	defer all.Wait()
	for name, row := range map[string]struct {
		keys     string
		code     int32
		restarts bool
		visited  bool // a request arrives while nothing listens
		want     string
	}{
		"refused-request": {code: dns.RcodeNameError, restarts: true, visited: true},
		"down":            {keys: "checks: {type: tcp, interval: 100ms}, ", code: dns.RcodeNameError, restarts: true},
		"refused-probe":   {keys: slowToFall, code: dns.RcodeNameError, restarts: true},
		"still-works":     {keys: "checks: tcp, ", code: dns.RcodeNameError, want: "shop"},
		"servfail.test":   {code: dns.RcodeServerFailure, restarts: true, visited: true, want: "next"},
		"servfail":        {code: dns.RcodeServerFailure, restarts: true, visited: true},
		"refused":         {keys: slowToFall, code: dns.RcodeRefused, restarts: true},
		"servfail-works":  {code: dns.RcodeServerFailure, want: "shop"},
	} {
		all.Go(func() {
			t.Run(name, func(t *testing.T) {
				c, at := &container{address: nettest.Free(t).String()}, nettest.Free(t)
				containers.Store(name+".", c)
				stop, url := c.run(t, "shop"), "http://"+at.String()
				_, port, _ := net.SplitHostPort(c.address)
				start(t, fmt.Sprintf("{distributor: {threads: 1, socket: ''}, http: {listen: ''}, routes: [{pool: shop}], "+
					"listeners: [{address: 127.0.0.1, port: %d}], pools: [{name: shop, %smax_ttl: 1s, queue: 0, real_servers: ['%s.:%s']}]}",
					at.Port(), row.keys, name, port))
				eventually(t, "the shop responds", func() bool { return ask(url) == "shop" })
				c.code.Store(row.code)
				if row.restarts {
					stop()
				}
				if row.visited {
					ask(url)
				}
				c.awaitLookups(t)
				if row.restarts {
					c.run(t, "next")
				}
				if row.want != "" {
					eventually(t, "the address stays", func() bool { return ask(url) == row.want })
					return
				}
				c.awaitLookups(t)
				if got := ask(url); !strings.Contains(got, "no server is available") {
					t.Errorf("a visitor of the shop got %q", got)
				}
				c.code.Store(dns.RcodeSuccess)
				eventually(t, "the address returns with its name", func() bool { return ask(url) == "next" })
			})
		})
	}
}
