package http2

import (
	"bytes"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/internal/message"
)

// testClient returns a framer that has written the preface to out, and a function that sends a request.
func testClient(out *bytes.Buffer) (*http2.Framer, func(id uint32, fields ...string)) {
	var block bytes.Buffer
	f, e := http2.NewFramer(out, nil), hpack.NewEncoder(&block)
	out.WriteString(Preface)
	_ = f.WriteSettings()
	return f, func(id uint32, fields ...string) {
		block.Reset()
		for i := 0; i < len(fields); i += 2 {
			_ = e.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]})
		}
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, EndStream: true})
		for block.Len() > 0 {
			piece := block.Next(maxFrame)
			_ = f.WriteContinuation(id, block.Len() == 0, piece)
		}
	}
}

// receiveAll passes b to c, and calls handle for each event.
func receiveAll(c *Conn, b []byte, handle func(*Event)) error {
	for {
		n, e, err := c.Next(b)
		if n == 0 || err != nil {
			return err
		}
		b = b[n:]
		handle(&e)
	}
}

// FuzzRequest checks that an accepted request has the same meaning in HTTP/1.1, and that it survives another HTTP/2 connection.
func FuzzRequest(f *testing.F) {
	f.Add("GET", "/", "a", "cookie", "a=1")
	f.Add("POST", "/a b", "a", "content_length", "1")
	f.Add("GET /x", "/", "a", "host", "b")
	f.Add("PUT", "/?q", "a", "x", " \x01 ")
	f.Fuzz(func(t *testing.T, method, path, authority, name, value string) {
		var in bytes.Buffer
		_, request := testClient(&in)
		request(1, ":method", method, ":scheme", "http", ":path", path, ":authority", authority, name, value, "cookie", "b=2")
		var r message.Request
		accepted := false
		_ = receiveAll(NewServer(), in.Bytes(), func(e *Event) { accepted = accepted || e.Kind == Headers && e.Request(&r, new([]byte)) == nil })
		if !accepted || len(value) > 1000 {
			t.Skip()
		}
		text, _ := http1.AppendRequest(nil, &r)
		var parsed http1.Request
		if err := parsed.Parse(text); err != nil || parsed.Size != len(text) || string(parsed.Method) != method || string(parsed.Target) != path {
			t.Fatalf("%q is read as %q %q: %v", text, parsed.Method, parsed.Target, err)
		}
		client, again := NewClient(), []byte(nil)
		client.WriteRequest(client.Open(nil), &r, "http")
		_ = receiveAll(NewServer(), client.Out, func(e *Event) {
			var second message.Request
			if e.Kind == Headers && e.Request(&second, new([]byte)) == nil {
				again, _ = http1.AppendRequest(nil, &second)
			}
		})
		if len(r.Host) > 0 && !bytes.EqualFold(again, text) {
			t.Fatalf("%q has become %q", text, again)
		}
	})
}

var getFields = []string{":method", "GET", ":scheme", "http", ":path", "/"}

// A reset counts whether the client sends or provokes it, and the allowance comes back slowly.
func TestResetsAreLimited(t *testing.T) {
	for name, end := range map[string]func(*http2.Framer, uint32){
		"RST_STREAM":    func(f *http2.Framer, id uint32) { _ = f.WriteRSTStream(id, http2.ErrCodeCancel) },
		"WINDOW_UPDATE": func(f *http2.Framer, id uint32) { _ = f.WriteRawFrame(http2.FrameWindowUpdate, 0, id, make([]byte, 4)) },
		"overflow":      func(f *http2.Framer, id uint32) { _ = f.WriteWindowUpdate(id, 1<<31-1) },
		"PRIORITY":      func(f *http2.Framer, id uint32) { _ = f.WriteRawFrame(http2.FramePriority, 0, id, nil) },
	} {
		var in bytes.Buffer
		f, request := testClient(&in)
		c, id, seconds := NewServer(), uint32(1), 0
		for err := error(nil); err == nil && seconds < 10; seconds++ {
			for range 500 {
				request(id, getFields...)
				end(f, id)
				id += 2
			}
			err = receiveAll(c, in.Next(in.Len()), func(*Event) {})
			c.Forgive()
		}
		if seconds != 3 {
			t.Errorf("%s: 500 resets per second have ended the connection after %d s, want 3", name, seconds)
		}
	}
}

func TestFieldAboveTheLimitOnlyFailsItsRequest(t *testing.T) {
	var in bytes.Buffer
	_, request := testClient(&in)
	request(1, append(getFields, "cookie", strings.Repeat("Z", MaxHeaderList+1))...)
	tooLarge := false
	if err := receiveAll(NewServer(), in.Bytes(), func(e *Event) { tooLarge = tooLarge || e.TooLarge }); err != nil || !tooLarge {
		t.Errorf("got %v, too large: %v", err, tooLarge)
	}
}
