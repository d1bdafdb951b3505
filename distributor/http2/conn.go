package http2

import (
	"encoding/binary"
	"time"

	"golang.org/x/net/http2/hpack"
)

// Preface is the first thing that a client sends (RFC 9113, 3.4).
const Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// Limits of what a peer may send.
const (
	MaxStreams    = 250      // concurrent
	MaxHeaderList = 64 << 10 // bytes, counted as in RFC 9113, 10.5.1
	maxFrame      = 16 << 10 // payload of a received or sent frame
	maxBlock      = 4 * MaxHeaderList
	maxFragments  = 1000     // frames of a header block
	maxKept       = 16 << 10 // size of a header above which its memory is not kept for the next one
	maxOverhead   = 1000     // frames that transfer no data, between two calls of Forgive
	connWindow    = 4 << 20
	maxGrowth     = 4 << 20   // of the receive windows of all streams together
	initialWindow = 1<<16 - 1 // of a stream and of a connection, until SETTINGS or WINDOW_UPDATE changes it
)

// Types of frames.
const (
	frameData = iota
	frameHeaders
	framePriority
	frameReset
	frameSettings
	framePushPromise
	framePing
	frameGoAway
	frameWindowUpdate
	frameContinuation
)

// Flags of frames.
const (
	flagAck        = 0x1
	flagEndStream  = 0x1
	flagEndHeaders = 0x4
	flagPadded     = 0x8
	flagPriority   = 0x20
)

// Kind is the kind of an event on a connection.
type Kind uint8

// Events.
const (
	None      Kind = iota
	Headers        // a request or a response begins; interim responses have a Status below 200
	Data           // a part of the body: call [Conn.Consumed] when it has been processed
	Trailers       // fields after the body
	Reset          // the stream has ended early: the peer reset it or violated the protocol
	Malformed      // a malformed request was rejected; it has no stream
	Writable       // the stream can send more; if it is nil, all streams can
	Ready          // the first SETTINGS frame of the peer has arrived
	GoingAway      // the peer accepts no new streams, and has not processed the streams above Last
)

// Event is the result of parsing received bytes. Its slices are valid until the next call of [Conn.Next].
type Event struct {
	Kind   Kind
	End    bool // the peer's side of the stream is complete
	Stream *Stream
	Fields []hpack.HeaderField // of Headers and Trailers
	Data   []byte
	Status int // of a response
	Code   ErrCode
	Last   uint32
	// TooLarge is set if the header list exceeds [MaxHeaderList]; its fields are missing then.
	TooLarge bool
	// Violation is set for a Reset that we have sent, because the peer violated the protocol.
	Violation bool
}

// Stream is one request and its response.
type Stream struct {
	ID    uint32
	Owner any // for the caller

	opened time.Duration // see [Conn.Now]

	window  int64 // bytes that may be sent
	receive int64 // bytes that the peer may send
	size    int64 // of the receive window
	credit  int64 // consumed, but not yet returned to the peer with WINDOW_UPDATE
	length  int64 // remaining length of the body; -1: unknown

	headerReceived          bool // the final header of the peer has arrived
	remoteEnded, localEnded bool // the peer's side is complete; our side is
	closed                  bool
	head                    bool // the response has no body, regardless of its Content-Length
}

// Conn is one side of a connection. The zero value is not usable.
type Conn struct {
	// Out contains the frames to send. The caller truncates it after sending them.
	Out []byte
	// MaxWindow limits the receive window of a stream, which grows up to this size.
	MaxWindow int64
	// Now is the time on any monotonic clock. If the caller keeps it current, resets of old streams do not count as a flood.
	Now time.Duration

	client          bool
	prefaceReceived bool // the preface has arrived
	ready           bool // the first SETTINGS frame of the peer has arrived
	streams         map[uint32]*Stream
	closed          [32]uint32 // the streams that ended last
	nclosed         int
	last            uint32 // highest stream ID that a client has used
	limit           uint32 // streams with a higher ID are ignored, after GOAWAY

	window, initial int64  // bytes that may be sent: on all streams together, on a new stream
	max             uint32 // concurrent streams that the peer allows
	credit          int64  // received, but not yet returned to the peer with WINDOW_UPDATE
	receive         int64

	// State of a DATA frame whose payload has not arrived completely.
	dataStream    *Stream // nil: the data is discarded
	data, padding int
	dataEnds      bool

	block         block
	dec           *hpack.Decoder
	enc           encoder
	overhead      int
	resets        int // see countReset
	abandoned     abandoned
	growth        int64  // by how much the receive windows of the open streams have grown
	maxHeaderList uint32 // as announced by the peer
}

// NewServer returns the server's side of a connection. Out already contains the frames that it has to send first.
func NewServer() *Conn { return newConn(false) }

// NewClient returns the client's side of a connection. Out already contains the preface and the frames that it has to send first.
func NewClient() *Conn { return newConn(true) }

func newConn(client bool) *Conn {
	c := &Conn{client: client, prefaceReceived: client, streams: map[uint32]*Stream{}, limit: 1<<31 - 1, window: initialWindow, initial: initialWindow,
		max: 1 << 31, receive: connWindow, MaxWindow: 512 << 10, maxHeaderList: 1<<31 - 1}
	c.dec = hpack.NewDecoder(4096, c.emit)
	c.dec.SetMaxStringLength(2 * maxBlock) // a larger field than MaxHeaderList only fails its own stream
	c.enc.max = maxTable
	settings := []uint32{3, MaxStreams, 6, MaxHeaderList} // SETTINGS_MAX_CONCURRENT_STREAMS, SETTINGS_MAX_HEADER_LIST_SIZE
	if client {
		c.Out = append(c.Out, Preface...)
		settings = []uint32{2, 0, 6, MaxHeaderList} // SETTINGS_ENABLE_PUSH
	}
	c.Out = appendFrame(c.Out, 6*len(settings)/2, frameSettings, 0, 0)
	for i := 0; i < len(settings); i += 2 {
		c.Out = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(c.Out, uint16(settings[i])), settings[i+1])
	}
	c.grant(0, connWindow-initialWindow)
	return c
}

// Streams returns the number of open streams.
func (c *Conn) Streams() int { return len(c.streams) }

// Allowed returns the number of concurrent streams, and the size of a header list, that the peer allows.
func (c *Conn) Allowed() (streams, headerList int) {
	return int(min(c.max, 1<<30)), int(min(c.maxHeaderList, 1<<30))
}

// Window returns how many bytes of data the window of the connection allows.
func (c *Conn) Window() int { return int(c.window) }

// Window returns how many bytes of data the window of the stream allows. It can be negative.
func (s *Stream) Window() int { return int(s.window) }

// Each calls f for each open stream.
func (c *Conn) Each(f func(*Stream)) {
	for _, s := range c.streams {
		f(s)
	}
}

// Forgive resets the counter of frames that transfer no data. The caller calls it about once a second, which limits the rate of such
// frames.
func (c *Conn) Forgive() { c.overhead, c.resets = 0, max(c.resets-resetsPerSecond, 0) }

// countOverhead counts a frame of a client that is allowed, but transfers no data and causes work. Too many of them end the connection.
// Such frames of a server are not counted: one client can provoke them, and the connection carries the requests of others.
func (c *Conn) countOverhead() error {
	if c.client {
		return nil
	}
	return c.countControl()
}

// countControl is like countOverhead, for the frames that demand an acknowledgement. It applies to both sides.
func (c *Conn) countControl() error {
	if c.overhead++; c.overhead > maxOverhead {
		return &Error{EnhanceYourCalm, "too many control, empty or rejected frames"}
	}
	return nil
}

// close removes a stream.
func (c *Conn) close(s *Stream) {
	if s.closed {
		return
	}
	s.closed = true
	delete(c.streams, s.ID)
	c.growth -= s.size - initialWindow
	c.closed[c.nclosed%len(c.closed)] = s.ID
	c.nclosed++
	s.remoteEnded, s.localEnded = true, true
	if c.dataStream == s {
		c.dataStream = nil
	}
}

func (c *Conn) recentlyClosed(id uint32) bool {
	for _, other := range c.closed {
		if other == id {
			return true
		}
	}
	return false
}

// idle reports whether a stream has never been opened.
func (c *Conn) idle(id uint32) bool { return id%2 == 0 || id > c.last }

func appendFrame(dst []byte, size int, kind, flags byte, id uint32) []byte {
	return append(dst, byte(size>>16), byte(size>>8), byte(size), kind, flags, byte(id>>24), byte(id>>16), byte(id>>8), byte(id))
}
