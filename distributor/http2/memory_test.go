package http2

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"testing"
)

// lastEvent processes b, and returns the last event and the number of bytes that must wait.
func lastEvent(t *testing.T, c *Conn, b []byte) (last Event, rest int) {
	t.Helper()
	for len(b) > 0 {
		n, e, err := c.Next(b)
		if err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			break
		}
		last, b = e, b[n:]
	}
	return last, len(b)
}

func readyServer(t *testing.T) *Conn {
	c := NewServer()
	lastEvent(t, c, appendFrame([]byte(Preface), 0, frameSettings, 0, 0))
	return c
}

// headerFrames splits a block of stream 1 into frames.
func headerFrames(block []byte) (b []byte) {
	for kind := byte(frameHeaders); len(block) > 0; kind = frameContinuation {
		n, flags := min(len(block), maxFrame), byte(0)
		if n == len(block) {
			flags = flagEndHeaders
		}
		b, block = append(appendFrame(b, n, kind, flags, 1), block[:n]...), block[n:]
	}
	return b
}

// Nothing limits the memory of a connection itself, so it must keep neither an incomplete nor a past header.
func TestConnectionKeepsNoLargeHeader(t *testing.T) {
	block := append(bytes.Repeat([]byte{0x90}, 2000), 0, 1, 'x') // many fields, and one that spans several frames
	frames := headerFrames(append(appendInt(block, 0, 7, 100_000), make([]byte, 100_000)...))
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	conns, before := make([]*Conn, 100), heap()
	for i := range conns {
		c := readyServer(t)
		if _, rest := lastEvent(t, c, frames[:len(frames)-1]); rest != len(frames)-1 || !c.BeginsHeader(frames) {
			t.Fatalf("%d of %d bytes remain with the caller", rest, len(frames)-1)
		}
		e, _ := lastEvent(t, c, frames)
		if !e.TooLarge {
			t.Fatalf("got an event of kind %d", e.Kind)
		}
		c.Field("location", string(frames))
		c.SendHeaders(e.Stream, true)
		conns[i], c.Out = c, nil
	}
	if each := (heap() - before) / len(conns); each > 32<<10 {
		t.Errorf("each connection keeps %d bytes", each)
	}
	runtime.KeepAlive(conns)
}

// Streams are only visited for the last initial window of a frame. The first one here would make a window overflow.
func TestRepeatedInitialWindowIsAppliedOnce(t *testing.T) {
	c := readyServer(t)
	e, _ := lastEvent(t, c, headerFrames([]byte{0x82, 0x86, 0x84}))
	b := binary.BigEndian.AppendUint32(appendFrame(nil, 4, frameWindowUpdate, 0, 1), 5)
	b = append(appendFrame(b, 12, frameSettings, 0, 0), 0, 4, 0x7f, 0xff, 0xff, 0xff, 0, 4, 0, 0, 0, 10)
	lastEvent(t, c, b)
	if got := e.Stream.Window(); got != 15 {
		t.Errorf("the window is %d, want 15", got)
	}
}
