package http2

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/internal/message"
)

// clientBytes returns what a client sends for a few requests.
func clientBytes() []byte {
	var out, block bytes.Buffer
	f, e := http2.NewFramer(&out, nil), hpack.NewEncoder(&block)
	fields := func(list ...string) []byte {
		block.Reset()
		for i := 0; i < len(list); i += 2 {
			e.WriteField(hpack.HeaderField{Name: list[i], Value: list[i+1]})
		}
		return slices.Clone(block.Bytes())
	}
	out.WriteString(http2.ClientPreface)
	f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20})
	get := fields(":method", "GET", ":scheme", "https", ":path", "/", ":authority", "a", "cookie", "a=1", "cookie", "b=2")
	f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: get, EndStream: true, EndHeaders: true, PadLength: 7})
	post := fields(":method", "POST", ":scheme", "https", ":path", "/up", ":authority", "a", "x-long", strings.Repeat("value", 300))
	f.WriteHeaders(http2.HeadersFrameParam{StreamID: 3, BlockFragment: post[:10]})
	f.WriteContinuation(3, false, post[10:100])
	f.WriteContinuation(3, true, post[100:])
	f.WriteData(3, false, []byte("hello "))
	f.WritePing(false, [8]byte{1})
	f.WriteDataPadded(3, false, []byte("world"), make([]byte, 20))
	f.WriteData(3, false, nil)
	f.WriteWindowUpdate(0, 1000)
	f.WriteHeaders(http2.HeadersFrameParam{StreamID: 3, BlockFragment: fields("grpc-status", "0"), EndStream: true, EndHeaders: true})
	f.WriteHeaders(http2.HeadersFrameParam{StreamID: 5, BlockFragment: get, EndHeaders: true})
	f.WriteRSTStream(5, http2.ErrCodeCancel)
	f.WriteHeaders(http2.HeadersFrameParam{StreamID: 7, BlockFragment: fields(":method", "GET"), EndStream: true, EndHeaders: true})
	return out.Bytes()
}

// read passes bytes to a connection in pieces, and returns the events as text.
func read(c *Conn, b []byte, piece func(left int) int) (string, error) {
	var out strings.Builder
	var held []byte
	body := map[uint32]string{}
	for len(b) > 0 {
		n := piece(len(b))
		held, b = append(held, b[:n]...), b[n:]
		for {
			n, e, err := c.Next(held)
			if err != nil {
				return out.String(), err
			}
			if n == 0 {
				break
			}
			switch e.Kind {
			case None:
			case Data:
				body[e.Stream.ID] += string(e.Data)
			case Headers:
				fmt.Fprintf(&out, "%d %q\n", e.Stream.ID, requestText(&e))
			case Trailers:
				fmt.Fprintf(&out, "%d %q %q\n", e.Stream.ID, body[e.Stream.ID], trailerText(&e))
			default:
				id := uint32(0)
				if e.Stream != nil {
					id = e.Stream.ID
				}
				fmt.Fprintf(&out, "%d event %d, %v\n", id, e.Kind, e.Code)
			}
			held = held[n:]
		}
	}
	if len(held) > 0 {
		fmt.Fprintf(&out, "%d bytes are not parsed\n", len(held))
	}
	return out.String(), nil
}

// requestText returns the request of a Headers event in the format of HTTP/1.1, or the reason why it is invalid.
func requestText(e *Event) string {
	var r message.Request
	if err := e.Request(&r, new([]byte)); err != nil {
		return err.Reason
	}
	b, _ := http1.AppendRequest(nil, &r)
	return string(b)
}

// trailerText returns the fields of a Trailers event, or the reason why they are invalid.
func trailerText(e *Event) (lines string) {
	var trailers message.Header
	if _, err := e.Part(&trailers); err != nil {
		return err.Reason
	}
	for _, f := range trailers.Fields {
		lines += fmt.Sprintf("%s: %s\n", f.Name, f.Value)
	}
	return lines
}

// TestSplitInput passes the same bytes in pieces of random sizes, and expects the same events and frames.
func TestSplitInput(t *testing.T) {
	all := clientBytes()
	whole := NewServer()
	want, err := read(whole, all, func(left int) int { return left })
	if err != nil {
		t.Fatal(err)
	}
	const head = "GET / HTTP/1.1\\r\\nHost: a\\r\\ncookie: a=1; b=2\\r\\n"
	parts := []string{`1 "` + head + `\r\n"`, `"hello world" "grpc-status: 0\n"`, `5 event 4, CANCEL`, `0 event 5, PROTOCOL_ERROR`}
	for _, part := range parts {
		if !strings.Contains(want, part) {
			t.Errorf("got %s\nwithout %s", want, part)
		}
	}
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		most := 1 + r.IntN(60)
		c := NewServer()
		got, err := read(c, all, func(left int) int { return min(left, 1+r.IntN(most)) })
		if err != nil || got != want {
			t.Fatalf("seed %d: got %v and\n%s\nwant\n%s", seed, err, got, want)
		}
		if !bytes.Equal(c.Out, whole.Out) {
			t.Fatalf("seed %d: the connection sends different frames", seed)
		}
	}
}

// peer is one side of a simulated connection.
type peer struct {
	*Conn
	held    []byte // received, but not yet parsed
	got     map[uint32]int
	ended   map[uint32]bool
	unused  map[*Stream]int // data that was received, but not consumed
	pending map[*Stream]int // data that must still be sent
}

func (p *peer) receive(t *testing.T, b []byte) {
	for p.held = append(p.held, b...); ; {
		n, e, err := p.Next(p.held)
		if err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			return
		}
		p.held = p.held[n:]
		switch e.Kind {
		case Headers, Data:
			if e.Kind == Headers && !p.client {
				p.pending[e.Stream] = 0
			}
			p.got[e.Stream.ID] += len(e.Data)
			p.unused[e.Stream] += len(e.Data)
			p.ended[e.Stream.ID] = p.ended[e.Stream.ID] || e.End
		case Reset:
			t.Fatalf("stream %d was reset: %v", e.Stream.ID, e.Code)
		}
	}
}

// TestFlowControlWithSlowReaders sends bodies of random sizes over streams with slow readers. Some readers read nothing until all other
// streams have ended. No transfer may block forever.
func TestFlowControlWithSlowReaders(t *testing.T) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 2))
		side := func(c *Conn) *peer {
			return &peer{Conn: c, got: map[uint32]int{}, ended: map[uint32]bool{}, unused: map[*Stream]int{}, pending: map[*Stream]int{}}
		}
		client, server := side(NewClient()), side(NewServer())
		exchange := func() {
			for _, p := range [][2]*peer{{client, server}, {server, client}} {
				b := slices.Clone(p[0].Out)
				p[0].Out = p[0].Out[:0]
				for len(b) > 0 {
					n := min(len(b), 1+r.IntN(40_000))
					p[1].receive(t, b[:n])
					b = b[n:]
				}
				p[0].Forgive()
				p[1].Forgive()
			}
		}
		exchange()
		exchange()
		sizes, stuck := map[uint32]int{}, map[uint32]bool{}
		for range 20 {
			s := client.Open(nil)
			for _, f := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", "/"}} {
				client.Field(f[0], f[1])
			}
			client.SendHeaders(s, false)
			sizes[s.ID], stuck[s.ID] = r.IntN(3<<20), r.IntN(4) == 0
			client.pending[s] = sizes[s.ID]
		}
		body := make([]byte, 3<<20)
		for turn := 0; len(server.ended) < 20 || slices.Contains(values(server.ended), false); turn++ {
			if turn > 20_000 {
				t.Fatalf("seed %d: the transfers are blocked after %v of %v bytes", seed, server.got, sizes)
			}
			for s, left := range client.pending {
				if !s.LocalEnded() {
					client.pending[s] = left - client.Send(s, body[:left], true)
				}
			}
			exchange()
			others := true
			for id, done := range server.ended {
				others = others && (done || stuck[id])
			}
			for s, n := range server.unused {
				if n > 0 && (others || !stuck[s.ID]) {
					n = 1 + r.IntN(n)
					server.Consumed(s, n)
					server.unused[s] -= n
				}
			}
		}
		for id, n := range sizes {
			if server.got[id] != n {
				t.Errorf("seed %d: stream %d has %d of %d bytes", seed, id, server.got[id], n)
			}
		}
	}
}

func values(m map[uint32]bool) (out []bool) {
	for _, v := range m {
		out = append(out, v)
	}
	return out
}

// TestFloods sends many frames of each kind that cost a client little. The connection must end soon, and the server may hardly send
// anything back.
func TestFloods(t *testing.T) {
	var block bytes.Buffer
	e := hpack.NewEncoder(&block)
	for _, f := range [][2]string{{":method", "GET"}, {":scheme", "http"}, {":path", "/"}} {
		e.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	for name, flood := range map[string]func(f *http2.Framer, i uint32){
		"SETTINGS":      func(f *http2.Framer, _ uint32) { f.WriteSettings() },
		"PING":          func(f *http2.Framer, _ uint32) { f.WritePing(false, [8]byte{}) },
		"PRIORITY":      func(f *http2.Framer, i uint32) { f.WritePriority(2*i+3, http2.PriorityParam{}) },
		"WINDOW_UPDATE": func(f *http2.Framer, _ uint32) { f.WriteWindowUpdate(0, 1) },
		"unknown":       func(f *http2.Framer, _ uint32) { f.WriteRawFrame(99, 0, 0, nil) },
		"empty DATA":    func(f *http2.Framer, _ uint32) { f.WriteData(1, false, nil) },
		"late DATA":     func(f *http2.Framer, _ uint32) { f.WriteData(3, false, []byte("a")) },
		"RST_STREAM": func(f *http2.Framer, i uint32) {
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 5, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
			f.WriteRSTStream(2*i+5, http2.ErrCodeCancel)
		},
		"CONTINUATION": func(f *http2.Framer, i uint32) {
			if i == 0 {
				f.WriteHeaders(http2.HeadersFrameParam{StreamID: 5, BlockFragment: block.Bytes()})
			}
			f.WriteContinuation(5, false, nil)
		},
	} {
		var out bytes.Buffer
		f := http2.NewFramer(&out, nil)
		out.WriteString(http2.ClientPreface)
		f.WriteSettings()
		for _, id := range []uint32{1, 3} {
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndHeaders: true})
		}
		f.WriteRSTStream(3, http2.ErrCodeCancel)
		for i := range uint32(5000) {
			flood(f, i)
		}
		c := NewServer()
		_, err := read(c, out.Bytes(), func(left int) int { return min(left, 1<<16) })
		if x, ok := err.(*Error); !ok || x.Code != EnhanceYourCalm {
			t.Errorf("%s: got %v, want ENHANCE_YOUR_CALM", name, err)
		}
		if len(c.Out) > 20_000 {
			t.Errorf("%s: %d bytes are sent in response", name, len(c.Out))
		}
	}
}

// FuzzNext passes random bytes to both sides.
func FuzzNext(f *testing.F) {
	f.Add(clientBytes())
	f.Add(clientBytes()[len(Preface):])
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, c := range []*Conn{NewServer(), NewClient()} {
			for rest := b; len(rest) > 0; {
				n, _, err := c.Next(rest)
				if n == 0 || err != nil {
					break
				}
				rest = rest[n:]
			}
		}
	})
}

// Go's HTTP/2 implementation sends a WINDOW_UPDATE for every 4 KiB that it reads, for the stream and for the connection.
func TestManyWindowUpdates(t *testing.T) {
	var out bytes.Buffer
	f := http2.NewFramer(&out, nil)
	c := NewClient()
	f.WriteSettings()
	if _, err := read(c, out.Bytes(), func(left int) int { return left }); err != nil {
		t.Fatal(err)
	}
	s := c.Open(nil)
	c.Field(":method", "POST")
	c.SendHeaders(s, false)
	for range 2500 { // 40 MB
		if n := c.Send(s, make([]byte, 4*4096), false); n != 4*4096 {
			t.Fatalf("Send accepted %d bytes", n)
		}
		c.Out = c.Out[:0]
		out.Reset()
		for range 4 {
			f.WriteWindowUpdate(0, 4096)
			f.WriteWindowUpdate(s.ID, 4096)
		}
		if _, err := read(c, out.Bytes(), func(left int) int { return left }); err != nil {
			t.Fatal(err)
		}
	}
}
