package compress

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Encoder compresses the content of one response.
type Encoder interface {
	io.Writer
	Flush() error // writes all content that was compressed so far
	Close() error
}

// writer is a reusable encoder.
type writer interface {
	Encoder
	Reset(io.Writer)
}

const (
	// Levels is the number of values of [Pool.Level].
	Levels = 3
	// window is the window size of zstd. A client needs as much memory for each response.
	window = 512 << 10
	// maxActive limits the memory of encoders. Each one takes up to 1.5 MiB while its client reads a response.
	maxActive = 64
	maxIdle   = 16
)

// The levels of the algorithms, by [Pool.Level]. The best ones are those that still suit responses that are compressed as they pass: higher
// ones take several times as long, and save only a few percent.
var (
	gzipLevels = [Levels]int{gzip.BestSpeed, 5, 7}
	zstdLevels = [Levels]zstd.EncoderLevel{zstd.SpeedFastest, zstd.SpeedDefault, zstd.SpeedBetterCompression}
)

// Pool has reusable encoders. It must only be used by one goroutine.
type Pool struct {
	// Level is 0 for the fastest compression, 1 for the default of the algorithm, or 2 for the best. It must not change after the first use.
	Level int
	// Limit lowers the number of encoders that are in use, or kept for reuse. 0: the defaults apply.
	Limit int

	gzip, zstd []writer // idle
	active     int
}

func (p *Pool) limit(most int) int { return min(most, cmp.Or(p.Limit, most)) }

// Encoder returns an encoder that writes to w. If the response is long-lived, such as an event stream, or maxActive encoders are in use, it
// returns an encoder that needs little memory and compresses less. zstd has no such encoder; then Encoder returns nil.
func (p *Pool) Encoder(coding string, w io.Writer, long bool) Encoder {
	switch small := long || p.active >= p.limit(maxActive); {
	case small && coding == "zstd":
		return nil
	case small:
		return &stateless{w: w}
	}
	return p.Borrow(coding, w)
}

// Borrow returns an encoder that writes to w, regardless of how many are in use. The caller must release it before it waits for anything.
// Consecutive callers thus get the same encoder, whose tables stay in the CPU's cache.
func (p *Pool) Borrow(coding string, w io.Writer) Encoder {
	idle := &p.gzip
	if coding == "zstd" {
		idle = &p.zstd
	}
	p.active++
	if n := len(*idle); n > 0 {
		e := (*idle)[n-1]
		*idle = (*idle)[:n-1]
		e.Reset(w)
		return e
	}
	if coding == "zstd" {
		e, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstdLevels[p.Level]), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(window), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
		if err != nil {
			panic("compress: " + err.Error()) // the options are constants
		}
		return e
	}
	e, err := gzip.NewWriterLevel(w, gzipLevels[p.Level])
	if err != nil {
		panic("compress: " + err.Error())
	}
	return e
}

// Release returns an encoder to the pool. The encoder may be in any state.
func (p *Pool) Release(e Encoder) {
	idle := &p.gzip
	switch e.(type) {
	case nil, *stateless:
		return
	case *zstd.Encoder:
		idle = &p.zstd
	}
	p.active--
	if w := e.(writer); len(*idle) < p.limit(maxIdle) {
		w.Reset(nil)
		*idle = append(*idle, w)
	}
}

// maxHistory is how much of the preceding content [stateless] uses, in bytes.
const maxHistory = 4 << 10

// stateless is a gzip encoder that needs only a few KiB of memory.
type stateless struct {
	w       io.Writer
	begun   bool
	history []byte
	size    uint32
	sum     uint32
}

// gzipHeader has no file name and no time (RFC 1952, section 2.3).
const gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"

func (s *stateless) Write(b []byte) (int, error) {
	if !s.begun {
		s.begun = true
		if _, err := io.WriteString(s.w, gzipHeader); err != nil {
			return 0, err
		}
	}
	if len(b) == 0 {
		return 0, nil
	}
	if err := flate.StatelessDeflate(s.w, b, false, s.history); err != nil {
		return 0, err
	}
	s.size += uint32(len(b))
	s.sum = crc32.Update(s.sum, crc32.IEEETable, b)
	s.history = append(s.history, b[max(0, len(b)-maxHistory):]...)
	if more := len(s.history) - maxHistory; more > 0 {
		s.history = s.history[:copy(s.history, s.history[more:])]
	}
	return len(b), nil
}

// Flush does nothing, because each write is compressed completely.
func (s *stateless) Flush() error { return nil }

func (s *stateless) Close() error {
	if _, err := s.Write(nil); err != nil {
		return err
	}
	if err := flate.StatelessDeflate(s.w, nil, true, nil); err != nil {
		return err
	}
	_, err := s.w.Write(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, s.sum), s.size))
	return err
}
