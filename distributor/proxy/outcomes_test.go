package proxy

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestServerLearnsThatItsClientHasLeft(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup
	defer all.Wait()
	for protocol, start := range map[string]func(testing.TB, http.HandlerFunc) string{"http": backend, "h2c": h2cBackend} {
		for _, path := range []string{"/poll", "/events"} {
			arrived, noticed := make(chan struct{}), make(chan struct{})
			port := start(t, func(w http.ResponseWriter, r *http.Request) {
				if path == "/events" {
					w.(http.Flusher).Flush()
				}
				close(arrived)
				<-r.Context().Done()
				close(noticed)
				panic(http.ErrAbortHandler)
			})
			p, at := oneLoop(t, "", localPool("a", port, ", protocol: "+protocol), "{pool: a}")
			c := sendRaw(t, at, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
			<-arrived
			if path == "/events" {
				_, _ = http.ReadResponse(bufio.NewReader(c), nil)
			}
			_ = c.Close()
			all.Go(func() {
				select {
				case <-noticed:
				case <-time.After(30 * time.Second):
					t.Errorf("%s %s: the server has not noticed", protocol, path)
					return
				}
				polltest.Until(t, "the request has ended", func() bool { return holdsNothing(p) })
				if n := p.Pools()[0].Servers[0].Failures; n != 0 || p.Stats().Read().Refused["broken_off"] != 0 {
					t.Errorf("%s %s: the server is blamed", protocol, path)
				}
			})
		}
	}
}

func TestHalfClosedClientGetsALateResponse(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	port := backend(t, func(w http.ResponseWriter, r *http.Request) { <-release; fmt.Fprint(w, r.Context().Err()) })
	_, at := oneLoop(t, "", localPool("a", port, ""), "{pool: a}")
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	_ = c.CloseWrite()
	r := bufio.NewReader(c)
	_, _ = r.Peek(1) // the probe
	close(release)
	if got, _ := io.ReadAll(r); !bytes.HasPrefix(got, []byte("HTTP/1.1 200 OK\r\n")) || !bytes.HasSuffix(got, []byte("<nil>")) {
		t.Errorf("got %q", got)
	}
}

func TestUploadContinuesAfterAnEarlySuccess(t *testing.T) {
	t.Parallel()
	const size = 3 << 20
	received := make(chan int64, 1)
	plain := listen(t, func(c *net.TCPConn) {
		for r := bufio.NewReader(c); ; {
			req, err := http.ReadRequest(r)
			if err != nil {
				return
			}
			_, _ = io.WriteString(c, "HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\nok")
			n, _ := io.Copy(io.Discard, req.Body)
			received <- n
		}
	})
	var sum atomic.Int64
	multiplexed, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		switch f := f.(type) {
		case *http2.MetaHeadersFrame:
			_, _ = p.headers(f.StreamID, false, ":status", "202"), p.WriteData(f.StreamID, true, []byte("ok"))
		case *http2.DataFrame:
			if n := f.Length; n > 0 {
				sum.Add(int64(n))
				_, _ = p.WriteWindowUpdate(0, n), p.WriteWindowUpdate(f.StreamID, n)
			}
			if f.StreamEnded() {
				received <- sum.Swap(0)
			}
		case *http2.RSTStreamFrame:
			received <- sum.Swap(0)
		}
	})
	for protocol, port := range map[string]string{"http": plain, "h2c": multiplexed} {
		t.Run(protocol, func(t *testing.T) {
			p, at := oneLoop(t, "", localPool("a", port, ", protocol: "+protocol), "{pool: a}")
			c := dialFrom(t, 1, at)
			for range 2 { // the connection stays open
				_, _ = fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", size)
				got := outcomeOn(c)
				_, _ = c.Write(make([]byte, size))
				if n := <-received; got != "202 ok" || n != size {
					t.Fatalf("the client got %s, and the server %d bytes", got, n)
				}
			}
			h := dialFrames(t, at)
			_ = h.request(1, "POST", "/", false)
			got := h.await(t, 1)
			_ = h.WriteData(1, true, make([]byte, 1000))
			if n := <-received; got != "202" || n != 1000 {
				t.Errorf("the HTTP/2 client got %s, and the server %d bytes", got, n)
			}
			_, _ = c.Close(), h.conn.Close()
			polltest.Until(t, "the proxy holds nothing", func() bool { return holdsNothing(p) })
		})
	}
}

func TestRestOfAnUnwantedUploadIsDiscarded(t *testing.T) {
	t.Parallel()
	port := h2cBackend(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) })
	_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
	c := dialFrom(t, 1, at)
	for range 2 {
		_, _ = io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3000000\r\n\r\n")
		got := outcomeOn(c)
		if _, err := c.Write(make([]byte, 3_000_000)); got != "202" || err != nil {
			t.Fatalf("got %s, %v", got, err)
		}
	}
}

func TestRefusalSurvivesASlowUpload(t *testing.T) {
	t.Parallel()
	_, at := oneLoop(t, ", max_body_size: 1", "", "{answer: 204}")
	c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 30\r\n\r\n")
	if _, err := io.Copy(c, &slowReader{n: 30, piece: 1, pause: 100 * time.Millisecond}); err != nil {
		t.Error(err)
	}
	if got := outcomeOn(c); !strings.HasPrefix(got, "413") {
		t.Errorf("got %s", got)
	}
}

// The kernel's buffer takes much longer than the timeout to make room.
func TestSteadySlowReaderIsNotCutOff(t *testing.T) {
	t.Parallel()
	p, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms, client: 2s},
		listeners: [{address: 127.0.0.1, port: PORT}], pools: [%s], routes: [{pool: a}]}`, localPool("a", backend(t, endless), "")))
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	_ = c.SetReadBuffer(64 << 10)
	for range 150 {
		if _, err := io.CopyN(io.Discard, c, 8<<10); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Millisecond)
	}
	if n := p.Stats().Read().Refused["slow_reader"]; n != 0 {
		t.Error("the client was cut off")
	}
}

// After an invalid body, the beginning of the next request is unknown, so what follows must not be served as one.
func TestInvalidBodyEndsTheConnection(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) {
		close(arrived)
		_, _ = io.Copy(io.Discard, r.Body)
	})
	_, at := oneLoop(t, "", localPool("a", port, ""), "{pool: a}")
	c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n")
	<-arrived
	if _, err := io.WriteString(c, "2;\nxx\r\n"); err != nil {
		t.Fatal(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || res.StatusCode != http.StatusBadRequest || !res.Close {
		t.Errorf("got %+v, %v; want 400 and the end of the connection", res, err)
	}
}

// Clients stop sending if a response announces the end of the connection, so that is left to the next one.
func TestEarlySuccessOnAConnectionThatEnds(t *testing.T) {
	t.Parallel()
	const size = 3 << 20
	for _, row := range []struct {
		name, listener, version string
		replaced                bool
	}{
		{"maximum age", ", max_connection_age: 1ms", "HTTP/1.1", false},
		{"relayed", "", "HTTP/1.1", true},
		{"relayed, and the close ends the response", "", "HTTP/1.0", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			received := make(chan int64, 2)
			port := listen(t, func(c *net.TCPConn) {
				r := bufio.NewReader(c)
				for req, err := http.ReadRequest(r); err == nil; req, err = http.ReadRequest(r) {
					_, _ = io.WriteString(c, "HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\nok")
					n, _ := io.Copy(io.Discard, req.Body)
					received <- n
				}
			})
			file := fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms},
				listeners: [{address: 127.0.0.1, port: PORT%s}], pools: [%s], routes: [{pool: a}]}`, row.listener, localPool("a", port, ""))
			p, at := serve(t, file)
			c := dialFrom(t, 1, at)
			polltest.Until(t, "the connection is accepted", func() bool { return p.Stats().Usage().ClientConnections == 1 })
			if row.replaced {
				replaceProxy(t, p, at, file)
			}
			time.Sleep(2 * time.Millisecond) // the maximum age
			r := bufio.NewReader(c)
			closes := func(header string) bool {
				_, _ = fmt.Fprintf(c, "%s\r\nHost: a\r\n\r\n", header)
				res, err := http.ReadResponse(r, nil)
				if err != nil {
					t.Fatal(err)
				}
				if body, err := io.ReadAll(res.Body); string(body) != "ok" || err != nil {
					t.Fatalf("got %q, %v", body, err)
				}
				return res.Close
			}
			first := closes(fmt.Sprintf("POST / %s\r\nContent-Length: %d", row.version, size))
			_, _ = c.Write(make([]byte, size))
			if n := <-received; n != size {
				t.Errorf("the server got %d bytes", n)
			}
			if row.version == "HTTP/1.1" && (first || !closes("GET / HTTP/1.1")) {
				t.Errorf("the wrong response announces the end; the first one: %v", first)
			}
		})
	}
}
