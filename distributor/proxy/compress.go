package proxy

import (
	"bytes"
	"math"
	"net/http"

	"github.com/drover-lb/drover/distributor/compress"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// compression has the compression settings for a response: those of the route, and those that the client accepts.
type compression struct {
	rules  *distconf.Compression // nil: no compression
	coding distconf.Coding       // "": the client accepts none
	gzip   bool                  // the client also accepts gzip
	weak   bool                  // the client has a cached copy that may have been compressed
}

const noTransform = "no-transform"

// negotiateCompression determines which compression the client accepts.
func (x *exchange) negotiateCompression() {
	c, r := &x.compression, x.request
	c.rules = x.route.Compression
	if !x.route.OwnCompression {
		c.rules = x.listener.Compression
	}
	if c.rules == nil {
		return
	}
	for i := range r.Fields {
		c.weak = c.weak || r.Fields[i].Is("If-None-Match") && bytes.Contains(r.Fields[i].Value, []byte("W/"))
	}
	if x.version == versionHTTP10 || r.Lists("Cache-Control", noTransform) { // HTTP/1.0 has no chunked encoding
		return
	}
	best := 0
	for _, coding := range c.rules.Codings {
		q := acceptedWeight(&r.Header, coding)
		if q > best {
			best, c.coding = q, coding
		}
		c.gzip = c.gzip || q > 0 && coding == distconf.Gzip
	}
}

// acceptedWeight returns the client's preference for a coding. "*" only matches gzip: clients that send it rarely decode anything else.
func acceptedWeight(h *message.Header, coding distconf.Coding) (q int) {
	for i := range h.Fields {
		f := &h.Fields[i]
		if f.Is("Accept-Encoding") && (coding == distconf.Gzip || compress.Names(f.Value, string(coding))) {
			q = max(q, compress.Accepts(f.Value, string(coding)))
		}
	}
	return q
}

// encodedAlready lists header fields of content that has a coding, is partial, or must not be modified.
var encodedAlready = [...]string{"Content-Encoding", "Content-Range", "Digest", "Repr-Digest", "Content-Digest", "Content-MD5"}

// compressible reports whether a response can be compressed for clients that accept it.
func (c *compression) compressible(r *message.Response, toHead bool) bool {
	switch {
	case !r.Body && !toHead, r.Status < 200, r.Status == http.StatusNoContent, r.Status == http.StatusPartialContent:
		return false
	case r.Length >= 0 && r.Length < c.rules.MinSize:
		return false
	}
	t, ok := r.Field("Content-Type", 0)
	if !ok || !c.rules.Fits(t) || r.Lists("Cache-Control", noTransform) {
		return false
	}
	for _, name := range encodedAlready {
		if r.Has(name) {
			return false
		}
	}
	return true
}

// startEncoding starts to compress a response if possible, and changes its header accordingly. The header rules have been applied before.
// It appends the new fields to space, and returns that.
func (x *exchange) startEncoding(r *message.Response, space []byte) []byte {
	c, begin := &x.compression, len(space)
	unchanged := r.Status == http.StatusNotModified // its fields describe the cached response
	if !unchanged && !c.compressible(r, x.toHead) {
		return space
	}
	if !r.Lists("Vary", "Accept-Encoding") && !r.Lists("Vary", "*") {
		space = message.AppendLine(space, "Vary", "Accept-Encoding")
	}
	weak := unchanged && c.weak
	if !unchanged && x.selectEncoder(r) {
		r.Remove("content-length")
		r.Remove("accept-ranges") // ranges of the server refer to the uncompressed content
		r.Length, weak = message.Unknown, true
		space = message.AppendLine(space, "Content-Encoding", string(c.coding))
	}
	// A strong ETag identifies the exact bytes of the original (RFC 9110, section 8.8.1).
	if tag, ok := r.Field("ETag", 0); weak && ok && !bytes.HasPrefix(tag, []byte("W/")) {
		r.Remove("etag")
		space = append(space, "ETag: W/"...)
		space = append(append(space, tag...), "\r\n"...)
	}
	r.AddLines(space[begin:])
	return space
}

// selectEncoder sets x.encoding if the response has a body, and reports whether the response has the coding of x.compression.
func (x *exchange) selectEncoder(r *message.Response) bool {
	c, shared := &x.compression, &x.client.w.compressor
	if c.coding == "" || x.toHead {
		return c.coding != ""
	}
	pool := &shared.pools[c.rules.Level]
	pool.Level, pool.Limit = c.rules.Level, x.client.w.memory.encoders
	if x.collectsBody(r) {
		x.encoding, x.trip.endsAtLength = &encoding{x: x, whole: true}, false
		return true
	}
	e := pool.Encoder(string(c.coding), shared, x.trip.streams)
	if e == nil && c.gzip {
		c.coding = distconf.Gzip
		e = pool.Encoder(string(c.coding), shared, x.trip.streams)
	}
	if e != nil {
		x.encoding, x.trip.endsAtLength = &encoding{x: x, encoder: e}, false
	}
	return e != nil
}

// collectsBody reports whether to wait for the whole body before compressing it. Applications opt out as they do with nginx.
func (x *exchange) collectsBody(r *message.Response) bool {
	short := 0 <= r.Length && r.Length <= compressPiece
	return short && !x.trip.streams && !x.client.w.Crowded() && !r.Lists("X-Accel-Buffering", "no")
}

// stopEncoding releases the encoder when the exchange has ended, successfully or not.
func (x *exchange) stopEncoding() {
	if e := x.encoding; e != nil {
		w := x.client.w
		w.compressor.pools[x.compression.rules.Level].Release(e.encoder)
		e.input.free(w)
		e.encoder, e.stopped, x.encoding = nil, true, nil
	}
}

// compressor is the shared state of all compressed responses of an event loop.
type compressor struct {
	pools [compress.Levels]compress.Pool // by level
	out   []byte                         // output of an encoder
	spent int                            // bytes compressed in this turn
}

const (
	// compressPerTurn is how many bytes a turn compresses as they arrive, which takes about a millisecond. The rest is deferred.
	compressPerTurn = 256 << 10
	compressPiece   = 64 << 10
)

// Write implements [io.Writer] for the encoders.
func (c *compressor) Write(b []byte) (int, error) {
	c.out = append(c.out, b...)
	return len(b), nil
}

// roomFor returns how much to read of a response that may be compressed, so that little of it must wait.
func (c *compressor) roomFor(x *compression) int {
	if x.coding == "" {
		return math.MaxInt
	}
	return max(compressPerTurn-c.spent, 4*minRead)
}

// encoding compresses the body of a response.
type encoding struct {
	x       *exchange
	encoder compress.Encoder // nil after the exchange has ended, and while a whole body is being collected
	// whole is true for a body that is known to be short. It is compressed in one step when it is complete, which takes less time and gives
	// a smaller result, and needs no encoder of its own.
	whole     bool
	stopped   bool  // the exchange has ended
	input     spool // content that waits for its turn
	scheduled bool  // Continue will be called
	flushes   bool  // Flush will be called
}

// room returns how much to read from the server. After 0, Continue resumes it.
func (e *encoding) room() int {
	switch {
	case e.scheduled:
		return 0
	case e.whole:
		return compressPiece
	}
	return e.x.client.w.compressor.roomFor(&e.x.compression)
}

// write compresses a part of the body, as far as the budget of the turn allows.
func (e *encoding) write(p message.Part) {
	w := e.x.client.w
	if e.whole && (!p.End || e.input.used()) {
		e.input.add(w, p)
		if p.End && w.compressor.spent < compressPerTurn {
			e.Continue()
		} else if p.End {
			e.schedule()
		}
		return
	}
	for !e.scheduled && w.compressor.spent < compressPerTurn {
		n := e.compress(p)
		if n == len(p.Data) {
			return
		}
		p.Data = p.Data[n:]
	}
	e.input.add(w, p)
	e.schedule()
}

func (e *encoding) schedule() {
	if !e.scheduled {
		e.scheduled = true
		e.x.client.w.Later(e)
	}
}

// compress compresses and sends the first piece of p, and returns its size.
func (e *encoding) compress(p message.Part) int {
	w := e.x.client.w
	n := min(len(p.Data), compressPiece)
	w.compressor.spent += n
	if c := &e.x.compression; e.encoder == nil { // stopEncoding releases it below, as the body ends
		e.encoder = w.compressor.pools[c.rules.Level].Borrow(string(c.coding), &w.compressor)
	}
	_, _ = e.encoder.Write(p.Data[:n]) // cannot fail, because it writes to memory
	if p.End && n == len(p.Data) {
		_ = e.encoder.Close()
		e.send(message.Part{End: true, Trailers: p.Trailers})
		return n
	}
	e.send(message.Part{})
	if !e.flushes {
		e.flushes = true
		w.FlushLater(e)
	}
	return n
}

// send sends the output of the encoder as the data of p.
func (e *encoding) send(p message.Part) {
	shared := &e.x.client.w.compressor
	p.Data, shared.out = shared.out, shared.out[:0]
	if len(p.Data) > 0 || p.End {
		e.x.sendBody(p)
	}
}

// Continue implements [loop.Task].
func (e *encoding) Continue() {
	e.scheduled = false
	if e.stopped {
		return
	}
	x := e.x
	defer x.client.Rescue()
	n := e.compress(e.input.part(x.client.w))
	if e.stopped {
		return
	}
	e.input.taken += n
	if e.input.used() {
		e.schedule()
		return
	}
	e.input.free(x.client.w)
	x.trip.resume()
}

// Flush implements [loop.Flusher]. The server has sent nothing more for now, so the client gets all data that is available.
func (e *encoding) Flush() {
	e.flushes = false
	if e.encoder != nil && !e.scheduled {
		_ = e.encoder.Flush()
		e.send(message.Part{})
	}
}
