package proxy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestLimiter(t *testing.T) {
	t.Parallel()
	l := &limiter{limit: distconf.RateLimit{Interval: time.Second, Burst: 3}}
	a, b := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	for _, x := range []struct {
		who  netip.Addr
		at   time.Duration
		wait time.Duration
	}{
		{a, 100, 0}, {a, 100, 0}, {a, 100, 0}, {a, 100, time.Second}, {b, 100, 0}, {a, 100 + time.Second/2, time.Second / 2},
		{a, 100 + time.Second, 0}, {a, 100 + time.Second, time.Second}, {a, time.Hour, 0}, {a, time.Hour, 0}, {a, time.Hour, 0}, {a, time.Hour, time.Second},
	} {
		if got := l.take(x.who, x.at); got != x.wait {
			t.Errorf("%s at %s: must wait for %s, want %s", x.who, x.at, got, x.wait)
		}
	}
	for i := range amount(4, 2) * shards * maxLimited {
		l.take(netip.AddrFrom4([4]byte{11, byte(i >> 16), byte(i >> 8), byte(i)}), time.Hour)
	}
	for i := range l.shards {
		if n := len(l.shards[i].empty); n == 0 || n > maxLimited {
			t.Errorf("%d clients are known, want %d at most", n, maxLimited)
		}
	}
	if x, y := networkOf(netip.MustParseAddr("2001:db8::1")), networkOf(netip.MustParseAddr("2001:db8::2:0:0:9")); x != y || networkOf(netip.MustParseAddr("::ffff:10.0.0.1")) != a {
		t.Errorf("got %s and %s", x, y)
	}
}

func TestRateLimit(t *testing.T) {
	t.Parallel()
	var client atomic.Int32
	eachProtocol(t, ", forwarded_from: [127.0.0.0/8], rate_limit: {rate: 60/h, burst: 2}", "", "{path: /h1/free, rate_limit: false, answer: 200}, {path: /h1, pool: h1}, {pool: h2}", fieldsOf, func(t *testing.T, c *http.Client, url string) {
		me, other := fmt.Sprintf("X-Forwarded-For: 10.0.0.%d", client.Add(1)), fmt.Sprintf("X-Forwarded-For: 10.0.0.%d", client.Add(1))
		for i, x := range []struct {
			who    string
			status int
		}{{me, 200}, {me, 200}, {me, 429}, {other, 200}, {me, 429}} {
			res, _ := fetch(t, c, url, x.who)
			if after := res.Header.Get("Retry-After"); res.StatusCode != x.status || x.status == 429 && after != "60" && after != "59" {
				t.Errorf("request %d: got %s, Retry-After %q", i, res.Status, after)
			}
		}
		if res, _ := fetch(t, c, url[:strings.LastIndexByte(url, '/')]+"/h1/free", me); res.StatusCode != 200 {
			t.Errorf("a route without limit: got %s", res.Status)
		}
	})
}

// Rate limits apply to gRPC calls, and a reload resets a limiter only if its limit has changed.
func TestRateLimitOverReloads(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	file := fmt.Sprintf(`{distributor: {threads: 2, socket: ''}, timeouts: {drain: 2s}, listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}]}],
		pools: [{name: app, protocol: h2c, port: %s, real_servers: [127.0.0.1]}], routes: [{name: all, pool: app, rate_limit: 1/h}]}`, cert, key, grpcServer(t))
	p, at := serve(t, file)
	_, port, _ := net.SplitHostPort(at)
	for i, want := range []codes.Code{codes.OK, codes.ResourceExhausted, codes.ResourceExhausted, codes.OK, codes.OK} {
		switch i {
		case 2:
			if err := p.Reload(parse(t, strings.ReplaceAll(file, "PORT", port))); err != nil {
				t.Fatal(err)
			}
		case 3:
			if err := p.Reload(parse(t, strings.ReplaceAll(strings.ReplaceAll(file, "PORT", port), "1/h", "2r/h"))); err != nil {
				t.Fatal(err)
			}
		}
		if got := callGRPC(t, at); got.Code() != want {
			t.Errorf("call %d: got %v, want %s", i, got, want)
		}
	}
}

func TestBodySizes(t *testing.T) {
	t.Parallel()
	var large atomic.Int32
	h := func(w http.ResponseWriter, r *http.Request) {
		if n, err := io.Copy(io.Discard, r.Body); err == nil && n > 400_000 {
			large.Add(1)
		}
	}
	eachProtocol(t, ", max_body_size: 400kB", "", "{path: /h1, pool: h1}, {pool: h2}", h, func(t *testing.T, c *http.Client, url string) {
		for _, x := range []struct {
			size, status int
			chunked      bool
		}{{400_000, 200, false}, {400_001, 413, false}, {400_000, 200, true}, {400_001, 413, true}, {3_000_000, 413, true}, {0, 200, false}} {
			r, err := http.NewRequest("POST", url, nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Body, r.ContentLength = io.NopCloser(io.LimitReader(zeros{}, int64(x.size))), int64(x.size)
			if x.chunked {
				r.ContentLength = -1
			}
			res, err := c.Do(r)
			if err != nil { // over HTTP/1.1, a client that is still sending may only notice the closed connection
				if x.status == 200 || r.ProtoMajor == 2 {
					t.Errorf("%+v: %v", x, err)
				}
				continue
			}
			read(t, res)
			if res.StatusCode != x.status {
				t.Errorf("%+v: got %s", x, res.Status)
			}
		}
	})
	if n := large.Load(); n > 0 {
		t.Errorf("%d requests with a body above the limit have reached a server", n)
	}
}

func TestConnectionsPerClient(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	secure, stream := free(t), free(t)
	_, at := serve(t, fmt.Sprintf(`{distributor: {threads: 2, socket: ''}, timeouts: {drain: 2s, request: 1h}, listeners: [{address: 127.0.0.1, port: PORT, max_connections_per_client: 2},
		{address: 127.0.0.1, port: %s, protocol: https, certificates: [{cert: %s, key: %s}], max_connections_per_client: 2},
		{address: 127.0.0.1, port: %s, protocol: tcp, max_connections_per_client: 2}],
		pools: [{name: app, port: %s, real_servers: [127.0.0.1]}], routes: [{pool: app}]}`, secure, cert, key, stream, backend(t, fieldsOf)))
	for _, x := range []struct {
		name, url string
		http2     bool
		excess    int // status; 0: the connection is closed
	}{{"http", "http://" + at, false, 429}, {"https", "https://127.0.0.1:" + secure, false, 429}, {"HTTP/2", "https://127.0.0.1:" + secure, true, 429}, {"tcp", "http://127.0.0.1:" + stream, false, 0}} {
		get := func(c *http.Client) int {
			res, err := c.Get(x.url)
			if err != nil {
				return 0
			}
			if read(t, res); res.StatusCode == 429 && res.Header.Get("Retry-After") == "" {
				t.Errorf("%s: no Retry-After", x.name)
			}
			return res.StatusCode
		}
		var clients []*http.Client // each client keeps its own connection
		for range 3 {
			clients = append(clients, &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: x.http2, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}})
		}
		polltest.Until(t, x.name+": connections of the test before are closed", func() bool { return get(clients[0]) == 200 })
		if got := []int{get(clients[1]), get(clients[2]), get(clients[0]), get(clients[1])}; !slices.Equal(got, []int{200, x.excess, 200, 200}) {
			t.Errorf("%s: got %v", x.name, got)
		}
		clients[0].CloseIdleConnections()
		polltest.Until(t, x.name+": another connection is accepted", func() bool { return get(clients[2]) == 200 })

		// With twice as many connections, some are closed although they send nothing. The event loops may accept them in a different order.
		ended, open := make(chan error, 4), []net.Conn{}
		for range 4 {
			c, err := net.Dial("tcp", strings.SplitAfter(x.url, "//")[1])
			if err != nil {
				ended <- err
				continue
			}
			open = append(open, c)
			go func() {
				_, err := c.Read(make([]byte, 1))
				ended <- err
			}()
		}
		for range 2 {
			if err := <-ended; err == nil {
				t.Errorf("%s: got data", x.name)
			}
		}
		for _, c := range open {
			c.Close()
		}
		for _, c := range clients {
			c.CloseIdleConnections()
		}
	}
}
