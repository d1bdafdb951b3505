package http1_test

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"testing"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/http1/http1test"
)

func lengthOf(h *http1.Head) int64 {
	switch h.Framing {
	case http1.NoBody:
		return 0
	case http1.Sized:
		return h.Length
	}
	return -1
}

func FuzzRequest(f *testing.F) {
	for _, c := range http1test.Requests(f) {
		f.Add([]byte(c.Sent))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var r http1.Request
		err := r.Parse(b)
		if err != nil {
			return
		}
		// Reading in pieces gives the same result.
		size, seen := r.Size, 0
		for n := 1; n <= size; n += 1 + n/8 {
			next, ended := http1.Ended(b[:n], seen)
			if seen = next; !ended || n == size {
				continue
			}
			if err := r.Parse(b[:n]); err != http1.ErrIncomplete {
				t.Fatalf("%q is the beginning of a valid request, but gives %v", b[:n], err)
			}
		}
		if _, ended := http1.Ended(b[:size], max(seen-1, 0)); !ended {
			t.Fatalf("%q: the end of the header was not found", b[:size])
		}
		if err := r.Parse(b); err != nil {
			t.Fatal(err)
		}
		// The forwarded header is valid, has the same body, and contains no hop-by-hop fields.
		out := append([]byte("GET / HTTP/1.1\r\n"), r.AppendFields(nil)...)
		if _, hasHost := r.Field("host", 0); !hasHost {
			out = append(out, "Host: a\r\n"...)
		}
		if r.Framing == http1.Chunked {
			out = append(out, "Transfer-Encoding: chunked\r\n"...)
		}
		var next http1.Request
		if err := next.Parse(append(out, "\r\n"...)); err != nil || next.Framing != r.Framing || next.Length != r.Length {
			t.Fatalf("%q is forwarded as %q: %v", b, out, err)
		}
		if next.Close || next.KeepAlive || next.Upgrade {
			t.Fatalf("%q is forwarded with hop-by-hop fields: %q", b, out)
		}
		// If another parser accepts the request, its result must be the same.
		other, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(b)))
		if err == nil && (other.Method != string(r.Method) || other.ContentLength != lengthOf(&r.Head)) {
			t.Fatalf("%q: %s with %d bytes, but %s with %d for net/http", b, r.Method, lengthOf(&r.Head), other.Method, other.ContentLength)
		}
	})
}

func FuzzResponse(f *testing.F) {
	for _, c := range http1test.Responses(f) {
		f.Add([]byte(c.Sent), false)
	}
	f.Fuzz(func(t *testing.T, b []byte, toHead bool) {
		var r http1.Response
		if r.Parse(b, toHead) != nil || r.Status < 200 {
			return
		}
		method := "GET"
		if toHead {
			method = "HEAD"
		}
		other, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(b)), &http.Request{Method: method})
		if err != nil || toHead || r.Status == 204 || r.Status == 304 {
			return
		}
		if other.StatusCode != r.Status || other.ContentLength != lengthOf(&r.Head) {
			t.Fatalf("%q: %d with %d bytes, but %d with %d for net/http", b, r.Status, lengthOf(&r.Head), other.StatusCode, other.ContentLength)
		}
	})
}

func FuzzChunks(f *testing.F) {
	f.Add([]byte("3\r\nabc\r\n0\r\n\r\n"), uint16(4))
	f.Add([]byte("a;x=\"y\"\r\n0123456789\r\n00\r\nT: 1\r\n\r\n"), uint16(1))
	f.Add([]byte("5 ;x\r\n01234\r\n0 5\r\n\r\n"), uint16(2))
	f.Fuzz(func(t *testing.T, b []byte, cut uint16) {
		read := func(pieces ...[]byte) (content, passed []byte, over bool, err error) {
			var c http1.Chunks
			for _, p := range pieces {
				for len(p) > 0 && !over {
					n, part, err := c.Next(p)
					if err != nil {
						return content, passed, false, err
					}
					if part != http1.Skip {
						passed = append(passed, p[:n]...)
					}
					if part == http1.Data {
						content = append(content, p[:n]...)
					}
					p, over = p[n:], part == http1.Last
				}
			}
			return content, passed, over, nil
		}
		content, passed, over, err := read(b)
		at := int(cut) % (len(b) + 1)
		again, _, over2, err2 := read(b[:at], b[at:])
		if !bytes.Equal(content, again) || over != over2 || err != err2 {
			t.Fatalf("%q cut at %d: %q, %v, %v; in one piece %q, %v, %v", b, at, again, over2, err2, content, over, err)
		}
		if !over {
			return
		}
		for _, sent := range [][]byte{b, passed} {
			other, err := io.ReadAll(httputil.NewChunkedReader(bytes.NewReader(append(bytes.Clone(sent), "\r\n"...))))
			if err == nil && !bytes.Equal(other, content) {
				t.Fatalf("%q: %q, but %q for net/http", sent, content, other)
			}
		}
	})
}
