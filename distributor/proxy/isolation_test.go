package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/http2"

	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// upload starts a request whose body exceeds the initial window of an HTTP/2 connection.
func upload(t *testing.T, at, fields string) {
	c := sendRaw(t, at, "POST /unread HTTP/1.1\r\nHost: a\r\n"+fields+"\r\n")
	body := strings.Repeat("x", 70_000)
	if strings.Contains(fields, "chunked") {
		body = fmt.Sprintf("%x\r\n%s\r\n", len(body), body)
	}
	_, _ = io.WriteString(c, body)
}

// windowlessServer never reopens the window of a connection, and reports when that is used up. It responds to complete requests.
func windowlessServer(t *testing.T) (port string, exhausted <-chan bool) {
	var mu sync.Mutex
	received, full := map[*framePeer]int{}, make(chan bool, 10)
	port, _ = frameServer(t, func(p *framePeer, f http2.Frame) {
		mu.Lock()
		defer mu.Unlock()
		switch f := f.(type) {
		case *http2.MetaHeadersFrame:
			_ = p.headers(f.StreamID, false, ":status", "100")
		case *http2.DataFrame:
			if received[p] += len(f.Data()); received[p] == 1<<16-1 {
				full <- true
			}
			if f.StreamEnded() {
				_ = p.headers(f.StreamID, true, ":status", "204")
			}
		}
	}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20})
	return port, full
}

func TestUnreadUploadDoesNotStallOthers(t *testing.T) {
	t.Parallel()
	for _, framing := range []string{"Content-Length: 100000\r\n", "Transfer-Encoding: chunked\r\n"} {
		port, exhausted := windowlessServer(t)
		_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
		c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 1\r\n\r\n") // it shares its connection
		_, _ = c.Read(make([]byte, 1))
		upload(t, at, framing)
		<-exhausted
		_, _ = c.Write([]byte("x"))
		if got, _ := io.ReadAll(c); !strings.Contains(string(got), " 204 ") {
			t.Errorf("%q: got %q", framing, got)
		}
	}
}

// gRPC calls share their connection, and many small ones can use up all of the window that is not kept for each call.
func TestServerIsNotEjectedForAnExhaustedWindow(t *testing.T) {
	t.Parallel()
	port, _ := windowlessServer(t)
	pools := localPool("a", port, ", protocol: h2c") + "," + localPool("b", port, ", protocol: h2c, timeout: 100ms, max_fails: 1")
	p, at := oneLoop(t, "", pools, "{path: /unread, pool: a}, {pool: b}")
	c := dialFrames(t, at)
	_ = c.request(1, "POST", "/", false, "content-type", "application/grpc")
	c.await(t, 1)
	for id := uint32(3); id < 80; id += 2 {
		_ = c.request(id, "POST", "/unread", false, "content-type", "application/grpc")
		c.await(t, id)
	}
	for id := uint32(3); id < 80; id += 2 {
		_ = c.WriteData(id, false, make([]byte, minHeadroom/4))
	}
	_ = c.WriteData(1, true, make([]byte, minHeadroom/4))
	if got, state := c.await(t, 1), p.Pools()[1].Servers[0].State; got != "200" || state != "up" { // a gRPC error; the server sends 204
		t.Errorf("got %s, and the server is %s", got, state)
	}
}

// Servers limit the requests per connection, as nginx does with keepalive_requests.
func TestServerWithOneRequestPerConnection(t *testing.T) {
	t.Parallel()
	port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		if _, ok := f.(*http2.MetaHeadersFrame); ok && f.Header().StreamID == 1 {
			_ = p.WriteGoAway(1, http2.ErrCodeNo, nil)
			_ = p.headers(1, true, ":status", "204")
		}
	})
	p, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c, max_fails: 1"), "{pool: a}")
	c := dialFrames(t, at)
	const requests = 20
	for i := range uint32(requests) {
		_ = c.request(2*i+1, "POST", "/", true)
	}
	for n := 0; n < requests; {
		f, err := c.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		if got := describeFrame(f); got == "204" {
			n++
		} else if got != "" {
			t.Fatalf("got %s after %d responses", got, n)
		}
	}
	if state := p.Pools()[0].Servers[0].State; state != "up" {
		t.Errorf("the server is %s", state)
	}
}

// The response is large enough to be spliced, and begins before the client is blocked.
func TestServerIsNotEjectedForASlowReaderOfASplice(t *testing.T) {
	t.Parallel()
	begun, server := make(chan bool), make(chan net.Conn, 1)
	port := listen(t, func(c *net.TCPConn) {
		server <- c
		_, _ = http.ReadRequest(bufio.NewReader(c))
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 100000000000\r\n\r\n")
		<-begun
		_, _ = io.Copy(c, zeros{})
	})
	p, at := oneLoop(t, "", localPool("a", port, ", max_fails: 1"), "{pool: a}")
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	_, _ = c.Read(make([]byte, 1))
	close(begun)
	polltest.Until(t, "the client is blocked", func() bool {
		w, blocked := p.workers[0], make(chan bool, 1)
		w.Do(func() {
			w.Each(func(h loop.Handler) {
				if d, ok := h.(*http1Downstream); ok {
					blocked <- d.Blocked()
				}
			})
		})
		return <-blocked
	})
	_ = (<-server).Close()
	_, _ = io.Copy(io.Discard, c)
	if state := p.Pools()[0].Servers[0].State; state != "up" {
		t.Errorf("the server is %s", state)
	}
}

// A redirect repeats the target, which can make the header of the response too large.
func TestServerIsNotEjectedForRepeatingALargeHeader(t *testing.T) {
	t.Parallel()
	h := func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Location", r.RequestURI+r.RequestURI) }
	p, at := oneLoop(t, "", localPool("a", h2cBackend(t, h), ", protocol: h2c, max_fails: 1"), "{pool: a}")
	got := rawExchange(t, at, "GET /"+strings.Repeat("a", 40_000)+" HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
	if state := p.Pools()[0].Servers[0].State; !strings.HasPrefix(got, "HTTP/1.1 502") || state != "up" {
		t.Errorf("got %.20q, and the server is %s", got, state)
	}
}

// beginHeader sends a header block without its end.
func (p *framePeer) beginHeader(id uint32, frames int) {
	_ = p.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: []byte{0, 1, 'x', 0x7f, 0xff, 0xff, 0x0f}})
	for range frames {
		_ = p.WriteContinuation(id, false, make([]byte, 16<<10))
	}
}

func TestIncompleteHTTP2HeaderCountsAsBuffered(t *testing.T) {
	t.Parallel()
	p, at := oneLoop(t, "", "", "{answer: 204}")
	c := dialFrames(t, at)
	c.beginHeader(1, 4)
	polltest.Until(t, "the header is counted", func() bool { return borrowedMemory(p) >= 64<<10 })
	w, crowded := p.workers[0], make(chan bool)
	w.Do(func() {
		w.Lend(64 << 20)
		close(crowded)
	})
	<-crowded
	_ = c.WriteContinuation(1, false, []byte{0})
	polltest.Until(t, "the header is rejected", func() bool {
		return p.Stats().Read().Refused["too_large"] == 1 && borrowedMemory(p) == 64<<20
	})
}

func TestIncompleteHTTP2HeaderTimesOut(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms, request: %s, keep_alive: 1h},
		listeners: [{address: 127.0.0.1, port: %s}], routes: [{answer: 204}]}`
	p, at := serve(t, fmt.Sprintf(file, "1m", "PORT"))
	c := dialFrames(t, at)
	_ = c.request(1, "GET", "/", true)
	c.await(t, 1)
	_, port, _ := net.SplitHostPort(at)
	if err := p.Reload(parse(t, fmt.Sprintf(file, "100ms", port))); err != nil {
		t.Fatal(err)
	}
	borrowedMemory(p) // waits until the loop has the configuration
	c.beginHeader(3, 0)
	polltest.Until(t, "the client has timed out", func() bool { return p.Stats().Read().Refused["slow_client"] == 1 })
}

// The long path is routed in the background, so that its trailers arrive before the route is known.
func TestHeaderRulesApplyToTrailers(t *testing.T) {
	t.Parallel()
	app := backend(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, r.Trailer)
	})
	_, at := oneLoop(t, ", request_id: true", localPool("a", app, ""),
		`{path: {regexp: '(?i)^/[ab]+$'}, request_headers: {set: {X-Role: guest}, remove: X-Debug}, pool: a}`)
	for _, size := range []int{1, 5000} {
		got := rawExchange(t, at, "POST /"+strings.Repeat("a", size)+" HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"+
			"Transfer-Encoding: chunked\r\n\r\n0\r\nX-Role: admin\r\nX_Debug: 1\r\nX-Request-Id: 1\r\nX-Sum: 1\r\n\r\n")
		if !strings.HasSuffix(got, "map[X-Sum:[1]]") {
			t.Errorf("got %q", got)
		}
	}
}

// An authentication service trusts the fields that any of its routes sets.
func TestIdentityFieldsOfAnAuthenticationService(t *testing.T) {
	t.Parallel()
	auth := backend(t, func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "client="+r.Header.Get("X-Client"), http.StatusForbidden)
	})
	other := free(t)
	_, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms}, pools: [%s],
		listeners: [{name: a, address: 127.0.0.1, port: PORT}, {name: b, address: 127.0.0.1, port: %s}], routes: [
		{listener: b, forward_auth: {pool: auth, uri: /}, request_headers: {set: {X-Client: "{tls_client_subject}"}}, answer: 204},
		{path: /direct, pool: auth}, {forward_auth: {pool: auth, uri: /}, answer: 204}]}`, localPool("auth", auth, ""), other))
	for _, path := range []string{"/direct", "/"} {
		if _, got := fetch(t, plainClient(t), "http://"+at+path, "X-Client: forged"); strings.TrimSpace(got) != "client=" {
			t.Errorf("%s: got %q", path, got)
		}
	}
}
