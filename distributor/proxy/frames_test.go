package proxy

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// framePeer is one side of an HTTP/2 connection that a test controls frame by frame.
type framePeer struct {
	*http2.Framer
	conn    net.Conn
	block   bytes.Buffer
	encoder *hpack.Encoder

	draining bool // a GOAWAY that lets the open streams finish is expected
}

func newFramePeer(c net.Conn, settings ...http2.Setting) *framePeer {
	p := &framePeer{Framer: http2.NewFramer(c, c), conn: c}
	p.encoder, p.ReadMetaHeaders = hpack.NewEncoder(&p.block), hpack.NewDecoder(4096, nil)
	_ = c.SetDeadline(time.Now().Add(30 * time.Second))
	_ = p.WriteSettings(settings...)
	return p
}

func dialFrames(t *testing.T, at string, settings ...http2.Setting) *framePeer {
	t.Helper()
	c := nettest.Dial(t, at)
	_, _ = io.WriteString(c, http2.ClientPreface)
	return newFramePeer(c, settings...)
}

// frameServer serves h2c, and calls handle for each frame. It returns its port and the number of its connections.
func frameServer(t *testing.T, handle func(*framePeer, http2.Frame), settings ...http2.Setting) (string, *atomic.Int32) {
	t.Helper()
	connections := new(atomic.Int32)
	return listen(t, func(c *net.TCPConn) {
		connections.Add(1)
		if _, err := io.ReadFull(c, make([]byte, len(http2.ClientPreface))); err != nil {
			return
		}
		p := newFramePeer(c, settings...)
		for f, err := p.ReadFrame(); err == nil; f, err = p.ReadFrame() {
			handle(p, f)
		}
	}), connections
}

// headers sends a header block of names and values. The field x-secret is marked as never indexed.
func (p *framePeer) headers(id uint32, end bool, fields ...string) error {
	p.block.Reset()
	for i := 0; i < len(fields); i += 2 {
		_ = p.encoder.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1], Sensitive: fields[i] == "x-secret"})
	}
	return p.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: p.block.Bytes(), EndStream: end, EndHeaders: true})
}

func (p *framePeer) request(id uint32, method, path string, end bool, fields ...string) error {
	return p.headers(id, end, append([]string{":method", method, ":scheme", "http", ":authority", "a", ":path", path}, fields...)...)
}

// await returns the next header block or reset of a stream as text: its status or its fields, or the code.
func (p *framePeer) await(t *testing.T, id uint32) string {
	t.Helper()
	for {
		f, err := p.ReadFrame()
		if err != nil {
			t.Fatalf("stream %d: %v", id, err)
		}
		if g, ok := f.(*http2.GoAwayFrame); ok && (!p.draining || g.ErrCode != http2.ErrCodeNo || g.LastStreamID < id) {
			t.Fatalf("stream %d: the connection has ended with %v: %s", id, g.ErrCode, g.DebugData())
		}
		if text := describeFrame(f); text != "" && f.Header().StreamID == id {
			return text
		}
	}
}

func describeFrame(f http2.Frame) string {
	switch f := f.(type) {
	case *http2.RSTStreamFrame:
		return f.ErrCode.String()
	case *http2.MetaHeadersFrame:
		text := f.PseudoValue("status") + f.PseudoValue("path")
		for _, field := range f.RegularFields() {
			if field.Name == "x-secret" || field.Name == "x-sum" {
				text += fmt.Sprintf(" %s=%s sensitive=%v", field.Name, field.Value, field.Sensitive)
			}
		}
		return text
	}
	return ""
}

// oneLoop serves pools and routes on a single event loop. listener has further keys of the listener.
func oneLoop(t *testing.T, listener, pools, routes string) (*Proxy, string) {
	t.Helper()
	return serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms, client: 1h},
		listeners: [{address: 127.0.0.1, port: PORT%s}], pools: [%s], routes: [%s]}`, listener, pools, routes))
}

// localPool returns a pool with one server on a local port.
func localPool(name, port, keys string) string {
	return fmt.Sprintf("{name: %s, port: %s, real_servers: [127.0.0.1]%s}", name, port, keys)
}
