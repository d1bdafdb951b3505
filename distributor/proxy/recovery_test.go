package proxy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// serveOn starts a server for HTTP/1.1 and h2c on a port that was closed so far.
func serveOn(t *testing.T, port string, h http.HandlerFunc) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: h, Protocols: new(http.Protocols)}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = s.Serve(ln) }()
	t.Cleanup(func() { _ = s.Close() })
}

func awaitWaiting(t *testing.T, p *Proxy, n int) {
	t.Helper()
	polltest.Until(t, fmt.Sprint(n, " requests wait"), func() bool { return p.Pools()[0].Waiting == n })
}

// The request survives the restart, and the server is back before it has responded.
func TestRestartIsBridged(t *testing.T) {
	t.Parallel()
	for _, keys := range [][2]string{{}, {"", ", protocol: h2c"}, {"", ", max_fails: 0"}, {", protocol: tcp", ""}} {
		port, respond := free(t), make(chan struct{})
		p, at := oneLoop(t, keys[0], localPool("a", port, keys[1]), "{pool: a}")
		c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello")
		awaitWaiting(t, p, 1)
		serveOn(t, port, func(w http.ResponseWriter, r *http.Request) {
			<-respond
			echo("a")(w, r)
		})
		polltest.Until(t, "the trial has ended", func() bool {
			b := p.current().pools[0]
			return b.State(0, clock()) == "up" && !b.OnTrial(0, clock())
		})
		close(respond)
		if got := outcomeOn(c); !containsAll(got, "200 POST", "hello") {
			t.Errorf("%q: got %s", keys, got)
		}
	}
}

func TestTrialsDoNotUseUpAttempts(t *testing.T) {
	t.Parallel()
	pool := fmt.Sprintf(`{name: a, port: %s, max_fails: 1,
		real_servers: [127.0.0.2, 127.0.0.3, 127.0.0.4, 127.0.0.5, {address: 127.0.0.1, backup: true}]}`, backend(t, echo("backup")))
	p, at := oneLoop(t, "", pool, "{pool: a}")
	c := nettest.Dial(t, at)
	getOn(c, "/")
	b := p.current().pools[0]
	b.Outage(-time.Minute) // the next request cannot wait
	polltest.Until(t, "all are on trial", func() bool {
		now := clock()
		return b.OnTrial(0, now) && b.OnTrial(1, now) && b.OnTrial(2, now) && b.OnTrial(3, now)
	})
	if got := getOn(c, "/"); !strings.HasPrefix(got, "200") {
		t.Errorf("got %s", got)
	}
}

func TestQueueAfterClientsHaveClosed(t *testing.T) {
	t.Parallel()
	for listener, want := range map[string]string{"": "/4/5", ", protocol: tcp": "/2/3/4/5"} {
		paths, release := make(chan string, 10), make(chan struct{})
		port := backend(t, func(_ http.ResponseWriter, r *http.Request) {
			paths <- r.URL.Path
			<-release
		})
		p, at := oneLoop(t, listener, localPool("a", port, ", max_connections: 1, queue_timeout: 1m"), "{pool: a}")
		var clients []*net.TCPConn
		for i := range 5 {
			c := dialFrom(t, byte(i+1), at).(*net.TCPConn)
			fmt.Fprintf(c, "GET /%d HTTP/1.0\r\n\r\n", i+1)
			go func() { _, _ = io.Copy(io.Discard, c); _ = c.Close() }()
			if i == 0 {
				<-paths
			}
			awaitWaiting(t, p, i)
			clients = append(clients, c)
		}
		time.Sleep(halfClosedWait) // the wait is the subject
		_, _ = clients[1].CloseWrite(), clients[2].CloseWrite()
		awaitWaiting(t, p, len(want)/2)
		close(release)
		got := ""
		for len(got) < len(want) {
			got += <-paths
		}
		if got != want {
			t.Errorf("%q: the server got %s, want %s", listener, got, want)
		}
	}
}

func TestHungPoolLeavesMemoryToOthers(t *testing.T) {
	t.Parallel()
	hung, healthy := new(queue), new(queue)
	var all []holding
	for i := range byte(200) {
		all = append(all, holding{client: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 0), pool: hung, size: 10, moving: true})
	}
	all[0].pool = healthy
	_, b := (&shortage{}).decide(all, 2000, 1000, 3000)
	var m memory
	m.reliefs[ofBuffers].barred.Store(&b)
	for _, h := range all {
		if a := h.client.Addr(); m.admitsTo(a, hung) || !m.admitsTo(a, healthy) {
			t.Fatalf("%s must only be barred from the hung pool", a)
		}
	}
}

func TestTunnelsHaveKeepAlive(t *testing.T) {
	t.Parallel()
	p, at := oneLoop(t, ", protocol: tcp", localPool("a", backend(t, echo("a")), ""), "{pool: a}")
	getOn(nettest.Dial(t, at), "/")
	probed := 0
	p.workers[0].memory.onEachLoop(func(w *worker) {
		w.Each(func(h loop.Handler) {
			fd := h.(*side).conn.Export()
			on, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE)
			if idle, _ := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE); on == 1 && idle <= 60 {
				probed++
			}
		})
	})
	if probed != 2 {
		t.Errorf("%d of 2 connections have keepalive", probed)
	}
}

func TestOnlyGuessesAreFailedLogins(t *testing.T) {
	t.Parallel()
	pool := localPool("a", backend(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }), "")
	const service = ", forward_auth: {pool: a, uri: /}"
	for _, row := range []struct{ auth, field, want string }{
		{"", "Accept: #", "401"},
		{"", "Customer: expired", "401"},
		{"", "Customer: #", "429"},
		{"", "Customer: same\r\nAuthorization: #", "429"},
		{service, "Accept: #", "401"},
		{service, "Cookie: expired", "401"},
		{service, "Cookie: #", "429"},
		{service, "X-Api-Key: #", "429"},
	} {
		_, at := oneLoop(t, ", rate_limit: 2/h", pool, "{pool: a, rate_limit: {rate: 99/h, by: header, name: Customer}"+row.auth+"}")
		var got string
		for i := range 5 {
			got = outcomeOn(sendRaw(t, at, "GET / HTTP/1.0\r\n"+strings.ReplaceAll(row.field, "#", fmt.Sprint(i))+"\r\n\r\n"))
		}
		if !strings.HasPrefix(got, row.want) {
			t.Errorf("%q: got %s", row, got)
		}
	}
}

func TestBodiesWithALengthAreBufferedOrStreamed(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n, r.Header.Get("Expect"))
	})
	p, at := withMemory(t, 16<<20, `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms}, routes: [{pool: a}],
		listeners: [{address: 127.0.0.1, port: PORT}], pools: [`+localPool("a", port, ", buffer_requests: true")+"]}")
	c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 4\r\n\r\nab")
	if got, active := outcomeOn(c), p.Pools()[0].Servers[0].Active; got != "100" || active != 0 {
		t.Errorf("got %s, and the server has %d requests", got, active)
	}
	fmt.Fprint(c, "cd")
	if got := outcomeOn(c); got != "200 4" {
		t.Errorf("got %s", got)
	}
	for _, client := range []*http.Client{plainClient(t), http2Client(t)} {
		for _, size := range []int{100_000, 8 << 20, maxBufferedBody + 1} { // the second exceeds the budget
			res, err := client.Post("http://"+at, "", strings.NewReader(strings.Repeat("x", size)))
			if err != nil {
				t.Fatal(err)
			}
			if got := read(t, res); got != fmt.Sprint(size) {
				t.Errorf("%s, %d bytes: got %s", res.Proto, size, got)
			}
		}
	}
}

func TestTCPListenerTerminatesTLS(t *testing.T) {
	t.Parallel()
	pool := func(name string) string { // its first server refuses, so the data must be kept
		return fmt.Sprintf("{name: %s, max_fails: 0, real_servers: [127.0.0.2, 127.0.0.1], port: %s},", name, listen(t, func(c *net.TCPConn) {
			n, _ := io.Copy(io.Discard, c)
			fmt.Fprint(c, name, n)
		}))
	}
	ca := newAuthority(t, "devices")
	cert, key := certificateFiles(t)
	keys := fmt.Sprintf(", protocol: tcp, certificates: [{cert: %s, key: %s}], client_auth: {ca: %s, mode: optional}", cert, key, ca.file)
	p, at := oneLoop(t, keys, pool("known")+pool("named")+pool("mqtt"),
		"{client_certificate: true, pool: known}, {server_name: a.test, pool: named}, {alpn: mqtt, pool: mqtt}")
	for name, config := range map[string]*tls.Config{
		"known": {Certificates: []tls.Certificate{clientCertificate(t, ca, 1, time.Hour)}},
		"named": {ServerName: "a.test"},
		"mqtt":  {NextProtos: []string{"h2", "mqtt"}},
		"":      {},
	} {
		config.InsecureSkipVerify = true
		for _, size := range []int{0, 0, 5, 5, 300_000, 300_000} {
			c := tls.Client(nettest.Dial(t, at), config)
			_, _ = c.Write(make([]byte, size))
			_ = c.CloseWrite()
			got, err := io.ReadAll(c)
			if name == "" && len(got) > 0 || name != "" && (err != nil || string(got) != fmt.Sprint(name, size)) {
				t.Errorf("%q, %d bytes: got %q, %v", name, size, got, err)
			}
		}
	}
	polltest.Until(t, "all memory is released", func() bool { return borrowedMemory(p) == 0 })
}

// A port forwarder accepts and closes connections while its application is down.
func TestTCPServerThatClosesAtOnceIsEjected(t *testing.T) {
	t.Parallel()
	var working atomic.Bool
	greet := func(c *net.TCPConn) { fmt.Fprint(c, "hello") }
	forwarder := listen(t, func(c *net.TCPConn) {
		if working.Load() {
			greet(c)
		}
	})
	pool := fmt.Sprintf("{name: a, real_servers: ['127.0.0.1:%s', '127.0.0.1:%s']}", forwarder, listen(t, greet))
	p, at := oneLoop(t, ", protocol: tcp", pool, "{pool: a}")
	for _, want := range []bool{true, false} {
		polltest.Until(t, fmt.Sprint("ejected: ", want), func() bool {
			c := nettest.Dial(t, at)
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
			servers := p.Pools()[0].Servers
			return (servers[0].State != servers[1].State) == want
		})
		working.Store(true)
	}
}

func TestOnlyWastedWorkReordersTheQueue(t *testing.T) {
	t.Parallel()
	// The clients of the listed requests leave when the server has them.
	for leaving, want := range map[string]string{"12": "012654", "13": "012345"} {
		arrived, release := make(chan byte, 10), make(chan struct{})
		port := backend(t, func(_ http.ResponseWriter, r *http.Request) {
			arrived <- r.URL.Path[1]
			if strings.Contains(leaving, r.URL.Path[1:]) {
				<-r.Context().Done()
			}
			<-release
		})
		p, at := oneLoop(t, "", localPool("a", port, ", max_connections: 1, queue_timeout: 1m"), "{pool: a}")
		var clients []*net.TCPConn
		for i := range 7 {
			clients = append(clients, dialFrom(t, byte(i+1), at).(*net.TCPConn))
			fmt.Fprintf(clients[i], "GET /%d HTTP/1.0\r\n\r\n", i)
			polltest.Until(t, "the server is busy", func() bool { return len(arrived) == 1 })
			awaitWaiting(t, p, i)
		}
		time.Sleep(2 * queueInterval) // the wait is the subject
		close(release)
		got := ""
		for len(got) < len(want) {
			n := <-arrived
			got += string(n)
			if strings.IndexByte(leaving, n) >= 0 {
				_, _ = clients[n-'0'].SetLinger(0), clients[n-'0'].Close()
			}
		}
		if got != want {
			t.Errorf("%s leave: the server got %s, want %s", leaving, got, want)
		}
	}
}

func TestLargeChunkedBodiesNeedAWrittenLimit(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n>>20, r.ContentLength>>20)
	})
	_, at := oneLoop(t, "", localPool("a", port, ", buffer_requests: true"),
		"{path: /any, max_body_size: 0, pool: a}, {path: /18, max_body_size: 18MiB, pool: a}, {pool: a}")
	body := strings.Repeat("x", 18<<20+1)
	for _, client := range []*http.Client{plainClient(t), http2Client(t)} {
		for _, row := range []struct {
			path string
			mib  int
			want string
		}{{"/any", 1, "1 1"}, {"/any", 17, "17 -1"}, {"/18", 17, "17 -1"}, {"/18", 18, "413"}, {"/", 16, "413"}} {
			res, err := client.Post("http://"+at+row.path, "", io.MultiReader(strings.NewReader(body[:row.mib<<20+1])))
			if err != nil {
				t.Fatal(err)
			}
			if got := read(t, res); !strings.HasPrefix(got, row.want) {
				t.Errorf("%s, %v: got %s", res.Proto, row, got)
			}
		}
	}
}

func TestClientsThatLeaveMoveNoKeys(t *testing.T) {
	t.Parallel()
	for _, keys := range []string{"hash: client", "sticky: true"} {
		hold := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
		pool := fmt.Sprintf("{name: a, %s, real_servers: ['127.0.0.1:%s', {address: '127.0.0.1:1', backup: true}]}", keys, backend(t, hold))
		p, at := oneLoop(t, "", pool, "{pool: a}")
		b := p.current().pools[0]
		var clients []*net.TCPConn
		for i := range byte(12) {
			clients = append(clients, dialFrom(t, i+1, at).(*net.TCPConn))
			fmt.Fprintf(clients[i], "GET /%d HTTP/1.0\r\n\r\n", i)
		}
		polltest.Until(t, "all clients wait", func() bool { return b.Active(0) == len(clients) })
		time.Sleep(minPatience + queueInterval) // the wait is the subject
		b.Answered(1, balance.Attempt{}, clock())
		for _, c := range clients {
			_, _ = c.SetLinger(0), c.Close()
		}
		polltest.Until(t, "all clients have left", b.Idle)
		if got := b.State(0, clock()); got != "up" {
			t.Errorf("%s: the server is %s", keys, got)
		}
	}
}

func TestOnlyTheOldestDepartureProlongsNewestFirst(t *testing.T) {
	t.Parallel()
	q, l := &queue{newestUntil: time.Minute}, new(lane)
	oldest, newest := &waiter{lane: l, inLane: l.waiters.PushBack(nil)}, &waiter{lane: l, inLane: l.waiters.PushBack(nil)}
	q.countDeparture(newest, time.Minute-1)
	q.countDeparture(oldest, time.Minute)
	unchanged := q.newestUntil == time.Minute
	q.countDeparture(oldest, time.Minute-1)
	if !unchanged || q.newestUntil <= time.Minute {
		t.Errorf("unchanged by the others: %t; now until %s", unchanged, q.newestUntil)
	}
}
