package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func plainClient(t *testing.T) *http.Client {
	c := &http.Client{Transport: &http.Transport{DisableCompression: true}, Timeout: 30 * time.Second}
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// rawExchange sends text, and returns everything until the proxy closes the connection.
func rawExchange(t *testing.T, at, text string) string {
	t.Helper()
	b, _ := io.ReadAll(sendRaw(t, at, text))
	return string(b)
}

func containsAll(text string, parts ...string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

// fragileServer leaves /open unfinished until /finish arrives. Like real servers, it ends the whole connection after a large header,
// trailers or many resets.
func fragileServer(t *testing.T, settings ...http2.Setting) string {
	type stream struct {
		p  *framePeer
		id uint32
	}
	open, resets := make(chan stream, 1), map[*framePeer]int{}
	lock := make(chan struct{}, 1)
	port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		lock <- struct{}{}
		defer func() { <-lock }()
		if _, ok := f.(*http2.RSTStreamFrame); ok {
			resets[p]++
		}
		h, ok := f.(*http2.MetaHeadersFrame)
		switch {
		case resets[p] > 200, ok && (h.PseudoValue("path") == "" || strings.Contains(fmt.Sprint(h.Fields), strings.Repeat("Z", 9000))):
			_ = p.conn.Close()
		case !ok:
		case h.PseudoValue("path") == "/silent":
			_ = p.WriteWindowUpdate(0, 1<<20)
		case h.PseudoValue("path") == "/invalid":
			resets[p]++
			_ = p.WriteRSTStream(h.StreamID, http2.ErrCodeProtocol)
		case h.PseudoValue("path") == "/finish":
			s := <-open
			_ = s.p.headers(s.id, true, "x-sum", "1")
			_ = p.headers(h.StreamID, true, ":status", "204")
		default:
			if h.PseudoValue("path") == "/open" {
				open <- stream{p, h.StreamID}
			}
			_ = p.headers(h.StreamID, false, ":status", "200")
		}
	}, settings...)
	return port
}

// What one client sends neither ends the request of another on a shared connection, nor ejects the server.
func TestClientCannotBreakSharedConnection(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("Z", 12_000)
	withTrailers := func(fields ...string) func(*testing.T, *framePeer) string {
		return func(t *testing.T, c *framePeer) string {
			_ = c.request(1, "POST", "/", false, fields...)
			c.await(t, 1)
			_ = c.headers(1, true, "x-sum", "1")
			return c.await(t, 1)
		}
	}
	limit := []http2.Setting{{ID: http2.SettingMaxHeaderListSize, Val: 8192}}
	for _, row := range []struct {
		name     string
		settings []http2.Setting
		hostile  func(*testing.T, *framePeer) string
		want     string
	}{
		{"header above the announced limit", limit, func(t *testing.T, c *framePeer) string {
			_ = c.request(1, "GET", "/", true, "cookie", large)
			return c.await(t, 1)
		}, "431"},
		{"large header", nil, func(t *testing.T, c *framePeer) string {
			_ = c.request(1, "GET", "/", true, "cookie", large)
			return c.await(t, 1)
		}, "502"},
		{"trailers after a body without a length", nil, withTrailers(), "INTERNAL_ERROR"},
		{"announced trailers", nil, withTrailers("content-length", "0", "trailer", "x-sum"), "INTERNAL_ERROR"},
		{"unannounced trailers", nil, withTrailers("content-length", "0"), "INTERNAL_ERROR"},
		{"trailers of a gRPC call", nil, withTrailers("content-type", "application/grpc"), "INTERNAL_ERROR"},
		{"unannounced trailers before the response", nil, func(t *testing.T, c *framePeer) string {
			_ = c.request(1, "POST", "/silent", false, "content-length", "0")
			_ = c.headers(1, true, "x-sum", "1")
			return c.await(t, 1)
		}, "502"},
		{"single bytes", []http2.Setting{{ID: http2.SettingInitialWindowSize, Val: 1 << 20}}, func(t *testing.T, c *framePeer) string {
			const header = "POST /silent HTTP/1.1\r\nHost: a\r\nContent-Type: application/grpc\r\nTransfer-Encoding: chunked\r\n\r\n"
			got := rawExchange(t, c.conn.RemoteAddr().String(), header+strings.Repeat("1\r\nx\r\n", maxLinkTinyFrames))
			return strconv.FormatBool(strings.Contains(got, "parts of one byte"))
		}, "true"},
		{"cancellations at once", nil, func(t *testing.T, c *framePeer) string {
			for id := uint32(1); id < 480; id += 2 {
				_ = c.request(id, "GET", "/", true)
				c.await(t, id)
			}
			for id := uint32(1); id < 480; id += 2 {
				_ = c.WriteRSTStream(id, http2.ErrCodeCancel)
			}
			_ = c.request(481, "GET", "/", true)
			return c.await(t, 481)
		}, "200"},
		{"resets by the server", nil, func(t *testing.T, c *framePeer) (last string) {
			for id := uint32(1); id < 440; id += 2 {
				_ = c.request(id, "GET", "/invalid", true)
				last = c.await(t, id)
			}
			return last
		}, "PROTOCOL_ERROR"},
		{"many cancellations", nil, func(t *testing.T, c *framePeer) (last string) {
			for id := uint32(1); id < 600; id += 2 {
				_ = c.request(id, "GET", "/", true)
				last = c.await(t, id)
				_ = c.WriteRSTStream(id, http2.ErrCodeCancel)
			}
			return last
		}, "200"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			p, at := oneLoop(t, "", localPool("a", fragileServer(t, row.settings...), ", protocol: h2c, max_fails: 1"), "{pool: a}")
			victim := dialFrames(t, at)
			_ = victim.request(1, "GET", "/open", true)
			victim.await(t, 1)
			if got := row.hostile(t, dialFrames(t, at)); got != row.want {
				t.Errorf("the hostile client got %s, want %s", got, row.want)
			}
			if state := p.Pools()[0].Servers[0].State; state != "up" {
				t.Errorf("the server is %s", state)
			}
			_ = victim.request(3, "GET", "/finish", true)
			if got := victim.await(t, 1); !strings.Contains(got, "x-sum") {
				t.Errorf("the other client got %s instead of its trailers", got)
			}
		})
	}
}

func TestLostConnectionCountsOnce(t *testing.T) {
	t.Parallel()
	port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		if f.Header().StreamID == 9 {
			_ = p.conn.Close()
		}
	})
	p, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c, max_fails: 2"), "{pool: a}")
	c := dialFrames(t, at)
	for id := uint32(1); id <= 9; id += 2 {
		_ = c.request(id, "POST", "/", true)
	}
	polltest.Until(t, "all requests have failed", func() bool { return p.Stats().Read().Refused["broken_off"] == 5 })
	if state := p.Pools()[0].Servers[0].State; state != "up" {
		t.Errorf("the server is %s", state)
	}
}

// Servers close connections whose request is too slow or too large. They are healthy nevertheless.
func TestServerIsNotEjectedForItsClients(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) { _, _ = http.ReadRequest(bufio.NewReader(c)) })
	p, at := oneLoop(t, "", localPool("a", port, ", max_fails: 1"), "{pool: a}")
	for _, row := range []struct{ fields, state string }{
		{"Content-Length: 10\r\n", "up"},
		{"Cookie: " + strings.Repeat("Z", 12_000) + "\r\n", "up"},
		{"", "failed"},
	} {
		got := rawExchange(t, at, "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"+row.fields+"\r\n")
		if state := p.Pools()[0].Servers[0].State; !strings.HasPrefix(got, "HTTP/1.1 502") || state != row.state {
			t.Errorf("%.20q: got %.20q, and the server is %s", row.fields, got, state)
		}
	}
}

// Servers also give up on a client that does not read.
func TestServerIsNotEjectedForASlowReader(t *testing.T) {
	t.Parallel()
	h := func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Second))
		endless(w, r)
	}
	p, at := oneLoop(t, "", localPool("a", h2cBackend(t, h), ", protocol: h2c, max_fails: 1"), "{pool: a}")
	c := dialFrames(t, at, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
	_ = c.request(1, "GET", "/", true)
	if got, state := c.await(t, 1)+" "+c.await(t, 1), p.Pools()[0].Servers[0].State; got != "200 INTERNAL_ERROR" || state != "up" {
		t.Errorf("got %s, and the server is %s", got, state)
	}
}

func TestRequestsCannotLiftTimeouts(t *testing.T) {
	t.Parallel()
	h := func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}
	pools := localPool("h1", backend(t, h), ", timeout: 200ms") + "," + localPool("h2", h2cBackend(t, h), ", timeout: 200ms, protocol: h2c")
	p, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms, client: 200ms},
		listeners: [{address: 127.0.0.1, port: PORT}], pools: [%s], routes: [{path: /h1, pool: h1}, {pool: h2}]}`, pools))
	c, id := dialFrames(t, at), uint32(1)
	for _, path := range []string{"/h1", "/h2"} {
		for _, contentType := range []string{"application/grpc", "text/event-stream"} {
			for _, complete := range []bool{true, false} {
				_ = c.request(id, "POST", path, complete, "content-type", contentType)
				id += 2
			}
		}
	}
	polltest.Until(t, "all requests have timed out", func() bool {
		refused := p.Stats().Read().Refused
		return refused["slow_server"] == 4 && refused["slow_client"] == 4
	})
}

// A server that allows no streams gets no further connections. Its requests start as soon as it allows them.
func TestServerWithoutStreams(t *testing.T) {
	t.Parallel()
	peers := make(chan *framePeer, 100)
	port, connections := frameServer(t, func(p *framePeer, f http2.Frame) {
		if s, ok := f.(*http2.SettingsFrame); ok && s.IsAck() {
			peers <- p
		} else if _, ok := f.(*http2.MetaHeadersFrame); ok {
			_ = p.headers(f.Header().StreamID, true, ":status", "204")
		}
	}, http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: 0})
	p, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c, connect_timeout: 20s"), "{pool: a}")
	c := dialFrames(t, at)
	_ = c.request(1, "GET", "/", true)
	server := <-peers
	_ = c.request(3, "GET", "/", true)
	polltest.Until(t, "both requests wait", func() bool { return p.Pools()[0].Servers[0].Active == 2 })
	_ = http2.NewFramer(server.conn, nil).WriteSettings(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: 10})
	if got := c.await(t, 1) + c.await(t, 3); got != "204204" || connections.Load() != 1 {
		t.Errorf("got %s over %d connections", got, connections.Load())
	}
}

func TestPanicClosesOneConnection(t *testing.T) {
	t.Parallel()
	port := backend(t, func(http.ResponseWriter, *http.Request) {})
	p, at := oneLoop(t, "", localPool("a", port, ""), "{host: bug, path: {regexp: '^/'}, pool: a}, {pool: a}")
	done := make(chan bool)
	p.workers[0].Do(func() {
		p.workers[0].site.file.Routes[0].Paths[0].Regexp = nil
		close(done)
	})
	<-done
	other := dialFrames(t, at)
	if got := rawExchange(t, at, "GET / HTTP/1.1\r\nHost: bug\r\n\r\n"); got != "" {
		t.Errorf("got %q", got)
	}
	_ = other.request(1, "GET", "/", true)
	if got, n := other.await(t, 1), p.Stats().Usage().Panics; got != "200" || n != 1 {
		t.Errorf("another client got %s after %d panics", got, n)
	}
}
