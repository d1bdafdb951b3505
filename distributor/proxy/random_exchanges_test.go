package proxy

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/loop"
)

var connections = flag.Int("connections", 100, "check so many connections in each mode")

// ending is how a server ends its response.
type ending uint8

const (
	whole   ending = iota
	cut            // closes the connection in the middle of the response
	reset          // resets the connection in the middle of the response
	nothing        // closes the connection instead of responding
)

// testExchange is a request and its response. Client and server derive both from a seed, so that each one knows what the other must send.
type testExchange struct {
	seed               uint64
	method             string
	send               int // size of the body
	sendChunked        bool
	expect             bool // 100-continue
	status             int
	answer             int // size of the body
	framing            string
	early              bool // the server sends status 103 first
	ending             ending
	extensions, closes bool
}

func sizeOf(r *rand.Rand) int {
	switch n := r.IntN(100); {
	case n < 20:
		return 0
	case n < 80:
		return r.IntN(3000)
	case n < 97:
		return r.IntN(200_000)
	}
	return r.IntN(3_000_000)
}

func exchangeOf(seed uint64) testExchange {
	r := rand.New(rand.NewPCG(seed, 1))
	e := testExchange{seed: seed, method: "GET", status: 200, framing: []string{"length", "length", "chunked", "chunked", "close"}[r.IntN(5)]}
	if r.IntN(3) == 0 {
		e.method = []string{"POST", "PUT"}[r.IntN(2)]
		e.send, e.sendChunked, e.expect = sizeOf(r), r.IntN(2) == 0, r.IntN(8) == 0
		e.extensions = r.IntN(4) == 0
	}
	e.answer = sizeOf(r)
	e.early = r.IntN(20) == 0
	e.closes = r.IntN(20) == 0
	switch r.IntN(40) {
	case 0:
		e.method, e.send, e.sendChunked, e.expect = "HEAD", 0, false, false
	case 1:
		e.status, e.answer, e.framing = 204, 0, "none"
	case 2:
		e.status, e.framing = 304, "length"
	case 3:
		e.ending = cut
	case 4:
		e.ending = reset
	case 5:
		e.ending = nothing
	}
	if e.answer == 0 && (e.ending == cut || e.ending == reset) {
		e.ending = whole
	}
	return e
}

// bodyless reports whether the response has no body, regardless of its header.
func (e *testExchange) bodyless() bool {
	return e.method == "HEAD" || e.status == 204 || e.status == 304
}

func content(seed uint64, n int) []byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	b := make([]byte, n)
	rand.NewChaCha8(key).Read(b)
	return b
}

// chunk splits b into chunks of random sizes, sometimes with a trailer section.
func chunk(r *rand.Rand, b []byte, extensions bool) []byte {
	var out bytes.Buffer
	for len(b) > 0 {
		n := min(1+r.IntN(1+r.IntN(100_000)), len(b))
		fmt.Fprintf(&out, "%x", n)
		if extensions && r.IntN(2) == 0 {
			out.WriteString(`;name="value"`)
		}
		out.WriteString("\r\n")
		out.Write(b[:n])
		out.WriteString("\r\n")
		b = b[n:]
	}
	out.WriteString("0\r\n")
	if r.IntN(4) == 0 {
		out.WriteString("X-Trailer: yes\r\n")
	}
	out.WriteString("\r\n")
	return out.Bytes()
}

func (e *testExchange) request() []byte {
	r := rand.New(rand.NewPCG(e.seed, 2))
	body := content(e.seed, e.send)
	var out bytes.Buffer
	fmt.Fprintf(&out, "%s /%d HTTP/1.1\r\nHost: test\r\nX-CaSe: %d\r\n", e.method, e.seed, e.seed)
	if e.expect {
		out.WriteString("Expect: 100-continue\r\n")
	}
	switch {
	case e.sendChunked:
		body = chunk(r, body, e.extensions)
		out.WriteString("Transfer-Encoding: chunked\r\n")
	case e.method != "GET" && e.method != "HEAD":
		fmt.Fprintf(&out, "Content-Length: %d\r\n", len(body))
	}
	out.WriteString("\r\n")
	out.Write(body)
	return out.Bytes()
}

func (e *testExchange) response() []byte {
	r := rand.New(rand.NewPCG(e.seed, 3))
	body := content(^e.seed, e.answer)
	var out bytes.Buffer
	if e.early {
		out.WriteString("HTTP/1.1 103 Early Hints\r\nLink: </x>\r\n\r\n")
	}
	fmt.Fprintf(&out, "HTTP/1.1 %d %s\r\nX-CaSe: %d\r\n", e.status, http.StatusText(e.status), e.seed)
	if e.closes || e.framing == "close" {
		out.WriteString("Connection: close\r\n")
	}
	switch e.framing {
	case "length":
		fmt.Fprintf(&out, "Content-Length: %d\r\n", len(body))
	case "chunked":
		out.WriteString("Transfer-Encoding: chunked\r\n")
		body = chunk(r, body, false)
	}
	out.WriteString("\r\n")
	if !e.bodyless() {
		out.Write(body)
	}
	return out.Bytes()
}

// writeInPieces writes b in random pieces.
func writeInPieces(r *rand.Rand, c net.Conn, b []byte) error {
	pieces := r.IntN(4)
	if r.IntN(20) == 0 {
		pieces = 30
	}
	for ; pieces > 0 && len(b) > 1; pieces-- {
		// Headers are short and come first, so most cuts should be there.
		n := 1 + r.IntN(min(len(b)-1, 1+r.IntN(400)))
		if _, err := c.Write(b[:n]); err != nil {
			return err
		}
		b = b[n:]
		if r.IntN(4) == 0 {
			time.Sleep(time.Duration(r.IntN(1000)) * time.Microsecond)
		}
	}
	_, err := c.Write(b)
	return err
}

// origin is the server behind the proxy. It derives the expected request from the seed in the request.
type origin struct {
	t     testing.TB
	known sync.Map // seeds of requests that clients have started to send, and how often each one was received

	equal, early atomic.Int64 // responses that were compared completely, and responses that ended early
}

func (o *origin) serve(c *net.TCPConn) {
	defer c.Close()
	br := bufio.NewReader(c)
	for {
		req, err := http.ReadRequest(br)
		if err != nil {
			if err != io.EOF && !errors.Is(err, net.ErrClosed) && !strings.Contains(err.Error(), "reset by peer") && err != io.ErrUnexpectedEOF {
				o.t.Errorf("the server received an invalid request: %v", err)
			}
			return
		}
		seed, err := strconv.ParseUint(strings.TrimPrefix(req.RequestURI, "/"), 10, 64)
		times, known := o.known.Load(seed)
		if err != nil || !known {
			o.t.Errorf("the server received a request that no client sent: %s %s", req.Method, req.RequestURI)
			return
		}
		e := exchangeOf(seed)
		if n := times.(*atomic.Int32).Add(1); n > 1 && e.method != "GET" && e.method != "HEAD" {
			o.t.Errorf("%s %d was received %d times", e.method, seed, n)
		}
		if e.expect {
			io.WriteString(c, "HTTP/1.1 100 Continue\r\n\r\n")
		}
		got, err := io.ReadAll(req.Body)
		if err != nil {
			return // the client has cancelled the request
		}
		if req.Method != e.method || !bytes.Equal(got, content(seed, e.send)) {
			o.t.Errorf("%s %d: the server received %s with %d bytes, which differ from the %d sent bytes", e.method, seed, req.Method, len(got), e.send)
			return
		}
		if req.Header.Get("X-Forwarded-For") != "127.0.0.1" || len(req.Header["X-Case"]) != 1 {
			o.t.Errorf("%s %d: the server got the fields %v", e.method, seed, req.Header)
		}
		r := rand.New(rand.NewPCG(seed, 4))
		out := e.response()
		if e.ending != whole {
			out = out[:len(out)-1-r.IntN(e.answer+1)*min(1, e.answer)/2]
		}
		if e.ending == nothing {
			return
		}
		if writeInPieces(r, c, out) != nil {
			return
		}
		if e.ending == reset {
			c.SetLinger(0)
			return
		}
		if e.ending == cut || e.closes || e.framing == "close" {
			return
		}
	}
}

// exchangeRequests sends several requests over one connection and compares the responses. The connection is encrypted if secure is not nil.
func (o *origin) exchangeRequests(at string, seed uint64, secure *tls.Config) error {
	r := rand.New(rand.NewPCG(seed, 5))
	var all []byte
	var turns []testExchange
	for i := range 1 + r.IntN(1+r.IntN(12)) {
		e := exchangeOf(seed + uint64(i))
		o.known.Store(e.seed, new(atomic.Int32))
		turns = append(turns, e)
		all = append(all, e.request()...)
	}
	quits := r.IntN(30) == 0
	if quits { // in the middle of a request or response
		all = all[:r.IntN(len(all))]
	}
	// Prepare all requests before connecting, which takes a while on a busy machine: the proxy limits the time until the first request.
	dialed, err := net.Dial("tcp", at)
	if err != nil {
		return err
	}
	raw := dialed.(*net.TCPConn)
	var c duplex = raw
	if secure != nil {
		c = tls.Client(raw, secure)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(2 * time.Minute))
	sent := make(chan struct{})
	var failed error // error while sending; valid after sent is closed
	go func() {
		defer close(sent)
		if failed = writeInPieces(r, c, all); failed == nil && r.IntN(4) == 0 {
			c.CloseWrite()
		}
	}()
	defer func() { <-sent }()
	if quits {
		<-sent
		if r.IntN(2) == 0 {
			raw.SetLinger(0)
		}
		return raw.Close()
	}
	br := bufio.NewReaderSize(c, 64+int(seed%8000)) // net/http needs complete trailer sections in the buffer
	for i := range turns {
		e := &turns[i]
		over, err := e.compare(br)
		if errors.Is(err, errLooksComplete) {
			// The kernel reports a reset only once: if the sending side has received it, reading returns EOF.
			if <-sent; failed != nil {
				return nil
			}
		}
		later := turns[i+1:]
		if err != nil && secure != nil && slices.ContainsFunc(later, func(e testExchange) bool { return e.ending != whole }) {
			return nil // over TLS, a reset can overtake earlier data
		}
		if err != nil {
			return fmt.Errorf("%d of %d: %+v: %w", i+1, len(turns), *e, err)
		}
		if e.ending == whole {
			o.equal.Add(1)
		} else {
			o.early.Add(1)
		}
		if over {
			c.Close()
			return nil
		}
	}
	return nil
}

var errLooksComplete = errors.New("the response looks complete, and is not")

// compare reads a response and compares it with the expected one. It reports whether the connection ends afterwards.
func (e *testExchange) compare(br *bufio.Reader) (over bool, err error) {
	var res *http.Response
	for res == nil || res.StatusCode < 200 {
		if res, err = http.ReadResponse(br, &http.Request{Method: e.method}); err != nil {
			if e.ending == reset || e.ending == cut {
				return true, nil
			}
			return true, fmt.Errorf("no response: %w", err)
		}
	}
	got, err := io.ReadAll(res.Body)
	if res.StatusCode == 502 && (e.ending == nothing || e.ending == cut || e.ending == reset) {
		return res.Close, err
	}
	want := content(^e.seed, e.answer)
	if e.bodyless() {
		want = nil
	}
	if res.StatusCode != e.status || len(res.Header["X-Case"]) != 1 {
		return true, fmt.Errorf("got %d %v %q", res.StatusCode, res.Header, got[:min(len(got), 100)])
	}
	if e.ending != whole && !e.bodyless() {
		if !bytes.HasPrefix(want, got) {
			return true, errors.New("what came before the early end is not what was sent")
		}
		if err == nil && (e.framing != "close" || e.ending == reset) && len(got) < len(want) {
			return true, errLooksComplete
		}
		return true, nil
	}
	if err != nil || !bytes.Equal(got, want) {
		return true, fmt.Errorf("got %d bytes of %d and %v", len(got), len(want), err)
	}
	return res.Close, nil
}

//test:soak-distributor -connections 100000
func TestEveryByteArrives(t *testing.T) {
	engines(t, func(t *testing.T, engine string) {
		o := &origin{t: t}
		_, at := serve(t, fmt.Sprintf(onePool, engine, "http", listen(o.t, o.serve)))
		for range amount(1, 2) { // -short has half of the connections, among which too few responses could end early
			runConcurrently(t, func(seed uint64) error { return o.exchangeRequests(at, seed, nil) })
		}
		t.Logf("%d responses were complete, %d ended early", o.equal.Load(), o.early.Load())
		if o.equal.Load() < int64(*connections) || o.early.Load() < int64(*connections)/20 {
			t.Error("too few responses were compared")
		}
	})
}

//test:soak-distributor -connections 100000
func TestEveryByteArrivesOverTLS(t *testing.T) {
	o := &origin{t: t}
	cert, key := certificateFiles(t)
	_, at := serve(t, fmt.Sprintf(strings.Replace(onePool, "protocol: %s", "protocol: https, certificates: [{cert: %s, key: %s}]", 1), "auto", cert, key, listen(o.t, o.serve)))
	runConcurrently(t, func(seed uint64) error { return o.exchangeRequests(at, seed, &tls.Config{InsecureSkipVerify: true}) })
	t.Logf("%d responses were complete, %d ended early", o.equal.Load(), o.early.Load())
}

// engines runs f with each engine that the kernel supports.
func engines(t *testing.T, f func(t *testing.T, engine string)) {
	for _, engine := range []string{"epoll", "io_uring"} {
		t.Run(engine, func(t *testing.T) {
			if err := loop.Probe(); err != nil && engine == "io_uring" {
				t.Skip(err)
			}
			f(t, engine)
		})
	}
}

// runConcurrently runs f for many connections, several of them concurrently.
func runConcurrently(t *testing.T, f func(seed uint64) error) {
	t.Helper()
	base := rand.Uint64() >> 16
	t.Logf("seeds from %d", base)
	var next, failed atomic.Int64
	var g sync.WaitGroup
	for range 32 {
		g.Go(func() {
			for {
				i := next.Add(1)
				if i > int64(*connections) || failed.Load() > 5 {
					return
				}
				seed := base + uint64(i)*100
				if err := f(seed); err != nil {
					failed.Add(1)
					t.Errorf("seed %d: %v", seed, err)
				}
			}
		})
	}
	g.Wait()
}
