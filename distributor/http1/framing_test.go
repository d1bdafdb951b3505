package http1_test

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/http1/http1test"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// reader parses requests like the distributor: http1 accepts them, and the router accepts their host and target.
type reader struct {
	request http1.Request
	routes  *route.Table
}

func newReader() *reader {
	return &reader{routes: route.New(&distconf.File{Listeners: []distconf.Listener{{Protocol: distconf.HTTP}}, Routes: []distconf.Route{{Percent: 100}}})}
}

// read returns the requests at the beginning of b, and how the connection continues.
func (x *reader) read(b []byte) (out []http1test.Request, end http1test.End) {
	r := &x.request
	for len(b) > 0 {
		if err := r.Parse(b); err != nil {
			return out, endOf(err)
		}
		q := route.Request{Method: r.Method, Target: r.Target, Host: r.Host, Fields: r, Client: netip.IPv4Unspecified()}
		if _, why := x.routes.Match(&q); why != route.None {
			return out, http1test.Refuse
		}
		got := http1test.Request{Method: string(r.Method), Target: string(r.Target), Framing: [...]string{"none", "length", "chunked"}[r.Framing]}
		last := r.Close || r.Minor == 0 && !r.KeepAlive
		b = b[r.Size:]
		if r.Framing == http1.Sized {
			if int64(len(b)) < r.Length {
				return out, http1test.Wait
			}
			got.Body, b = string(b[:r.Length]), b[r.Length:]
		}
		if r.Framing == http1.Chunked {
			body, n, err := chunked(b)
			if err != nil {
				return out, endOf(err)
			}
			got.Body, b = body, b[n:]
		}
		if out = append(out, got); last {
			return out, http1test.Ignore
		}
	}
	return out, http1test.Open
}

func endOf(err error) http1test.End {
	if errors.Is(err, http1.ErrIncomplete) {
		return http1test.Wait
	}
	return http1test.Refuse
}

// chunked returns the content of a chunked body, and its encoded length.
func chunked(b []byte) (content string, size int, err error) {
	var c http1.Chunks
	for size < len(b) {
		n, part, err := c.Next(b[size:])
		if err != nil {
			return "", 0, err
		}
		if part == http1.Data {
			content += string(b[size : size+n])
		}
		if size += n; part == http1.Last {
			var trailer http1.Head
			err := trailer.Trailer(b[size:])
			return content, size + trailer.Size, err
		}
	}
	return "", 0, http1.ErrIncomplete
}

func TestFraming(t *testing.T) {
	x := newReader()
	for _, c := range http1test.Requests(t) {
		t.Run(c.Name, func(t *testing.T) {
			got, end := x.read([]byte(c.Sent))
			if c.End == http1test.Ignore && end == http1test.Open {
				end = c.End
			}
			if !slices.Equal(got, c.Want) || end != c.End {
				t.Errorf("%q\ngot  %+v, then %d\nwant %+v, then %d", c.Sent, got, end, c.Want, c.End)
			}
			// An incomplete prefix must never be interpreted differently from the complete data.
			for i := range c.Sent {
				part, _ := x.read([]byte(c.Sent[:i]))
				if len(part) > len(c.Want) || !slices.Equal(part, c.Want[:len(part)]) {
					t.Errorf("%q\ngot %+v, want a part of %+v", c.Sent[:i], part, c.Want)
				}
			}
		})
	}
}
