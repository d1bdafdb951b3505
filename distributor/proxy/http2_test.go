package proxy

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// h2cBackend starts a server that supports only HTTP/2 without TLS.
func h2cBackend(t testing.TB, h http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	port := nettest.Port(s.Listener)
	return port
}

const bothPools = `
distributor: {threads: 2, socket: ""}
timeouts: {drain: 2s}
listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}]}]
pools:
  - {name: app, port: %s, real_servers: [127.0.0.1], max_fails: 0}
  - {name: grpc, port: %s, real_servers: [127.0.0.1], max_fails: 0, protocol: h2c}
routes:
  - {path: /none, answer: 404}
  - {path: /grpc, pool: grpc}
  - {pool: app}
`

// http2Client returns a client that supports only HTTP/2.
func http2Client(t testing.TB) *http.Client {
	p := new(http.Protocols)
	p.SetHTTP2(true)
	tr := &http.Transport{Protocols: p, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableCompression: true}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: 60 * time.Second}
}

func TestHTTP2(t *testing.T) {
	cert, key := certificateFiles(t)
	h := func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		w.Header().Set("X-Seen", fmt.Sprintf("%s %s %q", r.Proto, r.RequestURI, r.Header["X-Forwarded-For"]))
		w.Write(b)
	}
	_, at := serve(t, fmt.Sprintf(bothPools, cert, key, backend(t, h), h2cBackend(t, h)))
	client := http2Client(t)
	one := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 32}, Timeout: 60 * time.Second}
	defer one.CloseIdleConnections()
	for _, row := range []struct {
		client     *http.Client
		path, seen string
	}{
		{client, "/", `HTTP/1.1 / ["127.0.0.1"]`},
		{client, "/grpc/a%2Fb;x?a=%zz&b;c", `HTTP/2.0 /grpc/a%2Fb;x?a=%zz&b;c ["127.0.0.1"]`},
		{one, "/grpc", `HTTP/2.0 /grpc ["127.0.0.1"]`},
	} {
		runConcurrently(t, func(seed uint64) error {
			body := content(seed, sizeOf(rand.New(rand.NewPCG(seed, 12))))
			res, err := row.client.Post("https://"+at+row.path, "application/octet-stream", bytes.NewReader(body))
			if err != nil {
				return err
			}
			defer res.Body.Close()
			got, err := io.ReadAll(res.Body)
			if err != nil || res.StatusCode != 200 || !bytes.Equal(got, body) || res.Header.Get("X-Seen") != row.seen {
				return fmt.Errorf("%s, %d bytes: got %d, %d bytes, %q, %v", row.path, len(body), res.StatusCode, len(got), res.Header.Get("X-Seen"), err)
			}
			return nil
		})
	}
	out, err := exec.CommandContext(t.Context(), tooltest.Path(t, "curl"), "--http2", "-ksS", "--max-time", "20",
		"-w", " %{http_version} %{http_code}", "-d", "hello", "https://"+at+"/grpc").CombinedOutput()
	if err != nil || string(out) != "hello 2 200" {
		t.Errorf("curl --http2: %v, %q", err, out)
	}
}

// As in gRPC, both sides send messages in turn, and the status is in the trailers.
func TestBidirectionalStreamWithTrailers(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	h := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "Grpc-Status")
		w.Header().Set("Content-Type", "application/grpc")
		if r.Header.Get("Te") != "trailers" {
			t.Errorf("the server was not notified that trailers are forwarded: %v", r.Header)
		}
		b := make([]byte, 4)
		for {
			if _, err := io.ReadFull(r.Body, b); err == io.EOF {
				break
			} else if err != nil {
				return
			}
			w.Write(bytes.ToUpper(b))
			w.(http.Flusher).Flush()
		}
		w.Header().Set("Grpc-Status", "7")
		w.Header().Set(http.TrailerPrefix+"Grpc-Message", "no")
	}
	_, at := serve(t, fmt.Sprintf(bothPools, cert, key, "1", h2cBackend(t, h)))
	body, send := io.Pipe()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, "POST", "https://"+at+"/grpc/Echo", body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Te", "trailers")
	go io.WriteString(send, "ping")
	res, err := http2Client(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b := make([]byte, 4)
	for _, next := range []string{"pong", "last", ""} {
		if _, err := io.ReadFull(res.Body, b); err != nil {
			t.Fatal(err)
		}
		if next != "" {
			io.WriteString(send, next)
		}
	}
	send.Close()
	if rest, err := io.ReadAll(res.Body); err != nil || len(rest) > 0 || string(b) != "LAST" {
		t.Errorf("got %q, then %q and %v", b, rest, err)
	}
	if res.Trailer.Get("Grpc-Status") != "7" || res.Trailer.Get("Grpc-Message") != "no" {
		t.Errorf("trailers: %v", res.Trailer)
	}
}

// Requests that violate RFC 9113 are rejected, and split Cookie fields are joined.
func TestHTTP2RequestValidation(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	seen := make(chan string, 1)
	h := func(w http.ResponseWriter, r *http.Request) {
		seen <- fmt.Sprintf("%s %s %q", r.Host, r.RequestURI, r.Header["Cookie"])
	}
	_, at := serve(t, fmt.Sprintf(bothPools, cert, key, backend(t, h), "1"))
	for _, row := range []struct {
		fields []string // names and values
		want   string   // the request that the server sees, the status, or "reset"
	}{
		{[]string{":method", "GET", ":path", "/x", "cookie", "a=1", "cookie", "b=2"}, `a.example /x ["a=1; b=2"]`},
		{[]string{":method", "GET", ":path", "//x?y"}, `a.example //x?y []`},
		{[]string{":method", "GET", ":path", "/", "host", "A.example"}, `a.example / []`},
		{[]string{":method", "GET", ":path", "/", "host", "b.example"}, "400"},
		{[]string{":method", "GET", ":path", "/none"}, "404"},
		{[]string{":method", "GET", ":path", "/", "connection", "close"}, "reset"},
		{[]string{":method", "GET", ":path", "/", "transfer-encoding", "chunked"}, "reset"},
		{[]string{":method", "GET", ":path", "/", "te", "gzip"}, "reset"},
		{[]string{":method", "GET", ":path", "/", "a", "b\r\nc: d"}, "reset"},
		{[]string{":method", "GET", ":path", "/", "Upper", "b"}, "reset"},
		{[]string{":method", "GET", ":path", "x"}, "reset"},
		{[]string{":method", "GET", ":path", "/a b"}, "400"},
		{[]string{":method", "GET", ":path", "/", "content-length", "5"}, "reset"},
	} {
		got := requestHTTP2(t, at, row.fields)
		if got == "200" {
			got = <-seen
		}
		if got != row.want {
			t.Errorf("%q: got %s, want %s", row.fields, got, row.want)
		}
		select {
		case s := <-seen:
			t.Errorf("%q: the server has received %s", row.fields, s)
		default:
		}
	}
}

// requestHTTP2 sends a request with exactly these fields, and returns the status, or "reset".
func requestHTTP2(t *testing.T, at string, fields []string) string {
	t.Helper()
	c, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(20 * time.Second))
	io.WriteString(c, http2.ClientPreface)
	f := http2.NewFramer(c, c)
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	f.WriteSettings()
	var block bytes.Buffer
	e := hpack.NewEncoder(&block)
	e.WriteField(hpack.HeaderField{Name: ":scheme", Value: "https"})
	e.WriteField(hpack.HeaderField{Name: ":authority", Value: "a.example"})
	for i := 0; i < len(fields); i += 2 {
		e.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]})
	}
	f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			t.Fatalf("%q: %v", strings.Join(fields, " "), err)
		}
		switch x := frame.(type) {
		case *http2.MetaHeadersFrame:
			return x.PseudoValue("status")
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			return "reset"
		}
	}
}

// stopInHandshake starts a proxy with a request timeout, and a client that stops in the middle of the TLS handshake.
func stopInHandshake(t *testing.T, timeout string) (p *Proxy, at string, c net.Conn) {
	t.Helper()
	cert, key := certificateFiles(t)
	file := fmt.Sprintf(bothPools, cert, key, backend(t, func(http.ResponseWriter, *http.Request) {}), "1")
	p, at = serve(t, strings.Replace(file, "drain: 2s", "drain: 2s, request: "+timeout, 1))
	c = nettest.Dial(t, at)
	if _, err := c.Write([]byte{22, 3, 1}); err != nil { // the beginning of a record
		t.Fatal(err)
	}
	return p, at, c
}

func TestIncompleteTLSHandshakeEnds(t *testing.T) {
	t.Parallel()
	p, _, c := stopInHandshake(t, "200ms")
	if n, err := c.Read(make([]byte, 1)); n > 0 || err == nil {
		t.Errorf("got %d bytes and %v, want EOF", n, err)
	}
	polltest.Until(t, "one handshake is counted as failed", func() bool { return p.Stats().Read().HandshakesFailed == 1 })
}

func TestIncompleteTLSHandshakeAffectsNoOtherClient(t *testing.T) {
	t.Parallel()
	p, at, _ := stopInHandshake(t, "1m")
	res, err := http2Client(t).Get("https://" + at)
	if err != nil {
		t.Fatal(err)
	}
	_ = res.Body.Close()
	if n := p.Stats().Read().HandshakesFailed; n != 0 {
		t.Errorf("%d handshakes are counted as failed, want none", n)
	}
}

// If a client cancels a request over HTTP/2, the request to the server is cancelled, too.
func TestCancelledHTTP2Request(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	arrived, cancelled := make(chan struct{}, 1), make(chan struct{}, 1)
	h := func(_ http.ResponseWriter, r *http.Request) {
		arrived <- struct{}{}
		<-r.Context().Done()
		cancelled <- struct{}{}
	}
	_, at := serve(t, fmt.Sprintf(bothPools, cert, key, backend(t, h), h2cBackend(t, h)))
	client := http2Client(t)
	for _, path := range []string{"/", "/grpc"} {
		ctx, cancel := context.WithCancel(t.Context())
		r, err := http.NewRequestWithContext(ctx, "GET", "https://"+at+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			<-arrived
			cancel()
		}()
		if res, err := client.Do(r); err == nil {
			res.Body.Close()
			t.Errorf("%s: got %s", path, res.Status)
		}
		select {
		case <-cancelled:
		case <-time.After(20 * time.Second):
			t.Errorf("%s: the server was not notified", path)
		}
	}
}

// Clients with prior knowledge can use HTTP/2 without TLS and without an upgrade (RFC 9113, section 3.3).
func TestHTTP2WithPriorKnowledge(t *testing.T) {
	t.Parallel()
	_, at := serve(t, fmt.Sprintf(twoPools, backend(t, echo("app")), backend(t, echo("static"))))
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	tr := &http.Transport{Protocols: p}
	defer tr.CloseIdleConnections()
	client := &http.Client{Transport: tr, Timeout: 20 * time.Second}
	for _, pool := range []string{"app", "static"} {
		res, err := client.Post("http://"+at+"/"+pool, "text/plain", strings.NewReader("hello"))
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || res.ProtoMajor != 2 || res.Header.Get("X-Pool") != pool || !strings.HasSuffix(string(b), " hello") {
			t.Errorf("got %s %s from %q, %q, %v", res.Proto, res.Status, res.Header.Get("X-Pool"), b, err)
		}
	}
	// The preface may arrive in pieces, and PR could also be the beginning of a method.
	c := nettest.Dial(t, at)
	for _, b := range []byte(http2.ClientPreface) {
		c.Write([]byte{b})
		time.Sleep(100 * time.Microsecond)
	}
	f := http2.NewFramer(c, c)
	if err := f.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	if frame, err := f.ReadFrame(); err != nil || frame.Header().Type != http2.FrameSettings {
		t.Errorf("got %v and %v, want SETTINGS", frame, err)
	}
	sendInPieces(t, at, "PROPFIND /none HTTP/1.1\r\nHost: a\r\n\r\n", 1, nil)
}

// gRPC messages and server-sent events may have longer pauses than the timeout for regular responses.
func TestStreamsMayBeIdle(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	h := func(w http.ResponseWriter, r *http.Request) {
		kind, pause := r.URL.Query().Get("type"), 1500*time.Millisecond
		if kind == "text/plain" { // cut off before, also on a busy machine
			pause = time.Minute
		}
		w.Header().Set("Content-Type", kind)
		for range 2 {
			io.WriteString(w, "message ")
			w.(http.Flusher).Flush()
			select {
			case <-time.After(pause):
			case <-r.Context().Done():
				return
			}
		}
	}
	file := fmt.Sprintf(bothPools, cert, key, backend(t, h), h2cBackend(t, h))
	file = strings.ReplaceAll(file, "max_fails: 0", "max_fails: 0, timeout: 700ms")
	_, at := serve(t, strings.Replace(file, "drain: 2s", "drain: 2s, client: 700ms", 1))
	client := http2Client(t)
	for _, row := range []struct {
		path, kind string
		whole      bool
	}{{"/", "text/event-stream", true}, {"/grpc", "application/grpc+proto", true}, {"/", "text/plain", false}, {"/grpc", "text/plain", false}} {
		body, end := io.Pipe() // the client continues to send, as in a bidirectional stream
		r, err := http.NewRequest("POST", "https://"+at+row.path+"?type="+url.QueryEscape(row.kind), body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", row.kind)
		if row.kind != "application/grpc+proto" {
			end.Close()
		}
		res, err := client.Do(r)
		if err != nil {
			t.Fatalf("%s, %s: %v", row.path, row.kind, err)
		}
		got, err := io.ReadAll(res.Body)
		if whole := err == nil && string(got) == "message message "; whole != row.whole {
			t.Errorf("%s, %s: got %q and %v, want all of it: %v", row.path, row.kind, got, err, row.whole)
		}
		res.Body.Close()
		end.Close()
	}
}

// The first event of a stream can come long after the header of the response, over new and reused connections to the server.
func TestStreamsMayBeginWithAPause(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	h := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		w.(http.Flusher).Flush()
		select {
		case <-time.After(time.Second):
			io.WriteString(w, "data: 1\n\n")
		case <-r.Context().Done():
		}
	}
	file := fmt.Sprintf(bothPools, cert, key, backend(t, h), h2cBackend(t, h))
	_, at := serve(t, strings.ReplaceAll(file, "max_fails: 0", "max_fails: 0, connect_timeout: 500ms, timeout: 500ms"))
	client := http2Client(t)
	for _, path := range []string{"/", "/", "/grpc", "/grpc"} {
		res, err := client.Get("https://" + at + path)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(res.Body); err != nil || string(got) != "data: 1\n\n" {
			t.Errorf("%s: got %q, %v", path, got, err)
		}
		res.Body.Close()
	}
}

// Large bodies are transferred correctly in both directions if both sides use HTTP/2.
func TestLargeBodiesOverHTTP2(t *testing.T) {
	cert, key := certificateFiles(t)
	h := func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) }
	_, at := serve(t, fmt.Sprintf(bothPools, cert, key, "1", h2cBackend(t, h)))
	size := amount(48<<20, 12<<20) // several times the largest window
	body := io.LimitReader(rand.NewChaCha8([32]byte{}), int64(size))
	res, err := http2Client(t).Post("https://"+at+"/grpc", "application/octet-stream", body)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	want, got := make([]byte, 1<<20), make([]byte, 1<<20)
	same := rand.NewChaCha8([32]byte{})
	for n := 0; n < size; n += len(got) {
		same.Read(want)
		if _, err := io.ReadFull(res.Body, got); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("after %d bytes: %v, the same: %v", n, err, bytes.Equal(got, want))
		}
	}
}
