package http1

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"reflect"
	"testing"

	"github.com/drover-lb/drover/distributor/internal/message"
)

// forward converts a request to a message and back, and receives its body in pieces of a size. It returns nil unless the request is valid
// and complete.
func forward(b []byte, size int) []byte {
	var parsed Request
	if parsed.Parse(b) != nil {
		return nil
	}
	var r message.Request
	parsed.Message(&r)
	out, w := AppendRequest(nil, &r)
	reader, space := parsed.Body(false), new(TrailerSpace)
	for at, end := parsed.Size, parsed.Size; ; {
		n, p, err := reader.Next(b[at:end], space)
		if err != nil {
			return nil
		}
		at += n
		before, after, _ := w.Frame(nil, &p)
		out = bytes.Join([][]byte{out, before, p.Data, after}, nil)
		switch {
		case p.End:
			return out
		case n == 0 && end == len(b):
			return nil
		case n == 0:
			end = min(end+size, len(b))
		}
	}
}

// FuzzForward checks that the output does not depend on how the input arrives, and that another parser reads the same body from both.
func FuzzForward(f *testing.F) {
	f.Add([]byte("POST / HTTP/1.1\r\nHost:a \r\nTransfer-Encoding: chunked\r\n\r\n03;x\r\nabc\r\nA\r\n0123456789\r\n0\r\nT:\t1\r\n\r\n"))
	f.Add([]byte("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabcd"))
	f.Fuzz(func(t *testing.T, b []byte) {
		whole := forward(b, len(b))
		if whole == nil {
			t.Skip()
		}
		if got := forward(b, 1); !bytes.Equal(got, whole) {
			t.Fatalf("byte by byte: %q\nat once: %q", got, whole)
		}
		read := func(b []byte) ([]any, error) {
			r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(b)))
			if err != nil {
				return nil, err
			}
			body, err := io.ReadAll(r.Body)
			return []any{r.Method, r.RequestURI, string(body)}, err
		}
		if want, err := read(b); err == nil {
			if got, err := read(whole); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("got %q and %v from %q, want %q", got, err, whole, want)
			}
		}
	})
}
