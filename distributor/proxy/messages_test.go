package proxy

import (
	"strconv"
	"testing"

	"golang.org/x/net/http2"
)

// Trailers after a body with a length, and the mark of never indexed fields, pass in both directions.
func TestNothingIsLostBetweenHTTP2Peers(t *testing.T) {
	t.Parallel()
	seen := make(chan string, 10)
	port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		if h, ok := f.(*http2.MetaHeadersFrame); ok {
			seen <- describeFrame(h)
			if h.StreamEnded() {
				_ = p.headers(h.StreamID, false, ":status", "200", "content-length", "2", "x-secret", "b")
				_ = p.WriteData(h.StreamID, false, []byte("ok"))
				_ = p.headers(h.StreamID, true, "x-sum", "2")
			}
		}
	})
	_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
	c := dialFrames(t, at)
	_ = c.request(1, "POST", "/", false, "content-length", "1", "x-secret", "a", "te", "Trailers")
	_ = c.WriteData(1, false, []byte("x"))
	_ = c.headers(1, true, "x-sum", "1")
	got := c.await(t, 1) + "," + c.await(t, 1) + "," + <-seen + "," + <-seen
	const want = "200 x-secret=b sensitive=true, x-sum=2 sensitive=false,/ x-secret=a sensitive=true, x-sum=1 sensitive=false"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// The code of a reset reaches the other peer, and only an internal error counts against the server.
func TestResetCodesPass(t *testing.T) {
	t.Parallel()
	seen := make(chan string, 100)
	port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		switch f := f.(type) {
		case *http2.RSTStreamFrame:
			seen <- f.ErrCode.String()
		case *http2.MetaHeadersFrame:
			if code, err := strconv.Atoi(f.PseudoValue("path")[1:]); err == nil {
				_ = p.WriteRSTStream(f.StreamID, http2.ErrCode(code))
			} else {
				_ = p.headers(f.StreamID, false, ":status", "200")
			}
		}
	})
	p, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c, max_fails: 1"), "{pool: a}")
	c := dialFrames(t, at)
	_ = c.request(1, "GET", "/open", true)
	c.await(t, 1)
	_ = c.WriteRSTStream(1, http2.ErrCodeEnhanceYourCalm)
	if got := <-seen; got != "ENHANCE_YOUR_CALM" {
		t.Errorf("the server got %s", got)
	}
	for i, row := range []struct{ code, contentType, want, failures string }{
		{"8", "application/grpc", "CANCEL", "0"},
		{"11", "application/grpc", "ENHANCE_YOUR_CALM", "0"},
		{"1", "text/plain", "PROTOCOL_ERROR", "0"},
		{"2", "application/grpc", "INTERNAL_ERROR", "1"},
		{"2", "text/plain", "502", "2"},
	} {
		id := uint32(2*i + 3)
		_ = c.request(id, "POST", "/"+row.code, true, "content-type", row.contentType)
		if got, n := c.await(t, id), p.Pools()[0].Servers[0].Failures; got != row.want || strconv.Itoa(int(n)) != row.failures {
			t.Errorf("%+v: got %s, and the server has %d failures", row, got, n)
		}
	}
	res, _ := fetch(t, plainClient(t), "http://"+at+"/8", "Content-Type: application/grpc")
	if got := res.Header.Get("Grpc-Status"); got != "1" {
		t.Errorf("an HTTP/1.1 client got the gRPC status %q, want 1", got)
	}
}

// Frames that were in flight when the proxy reset a stream do not end the connection.
func TestLateFramesAreIgnored(t *testing.T) {
	t.Parallel()
	_, at := oneLoop(t, "", "", "{answer: 204}")
	c := dialFrames(t, at)
	const streams = 100
	for id := uint32(1); id < 2*streams; id += 2 {
		_ = c.request(id, "POST", "/", false)
	}
	_ = c.request(2*streams+1, "POST", "/", false, "Malformed", "name")
	for id := uint32(1); id <= 2*streams+1; id += 2 {
		for range 30 {
			_ = c.WriteData(id, false, []byte("late"))
		}
		_ = c.headers(id, true, "x-sum", "1")
	}
	_ = c.request(2*streams+3, "GET", "/", true)
	if got := c.await(t, 2*streams+3); got != "204" {
		t.Errorf("got %s", got)
	}
}

func TestNothingCarriesOverToTheNextRequest(t *testing.T) {
	t.Parallel()
	_, at := oneLoop(t, "", "", "{answer: 200}")
	const first = "HEAD / HTTP/1.1\r\nHost: a\r\nContent-Type: application/grpc\r\n\r\n"
	if got := rawExchange(t, at, first+"GET / HTTP/1.1\r\nno colon\r\n\r\n"); !containsAll(got, "HTTP/1.1 400", "400 Bad Request: ") {
		t.Errorf("got %q", got)
	}
}
