package http2

import (
	"time"
)

// Limits of streams that a client ends before their response. Each one causes work and, unlike an open stream, does not count against
// [MaxStreams] (CVE-2023-44487, CVE-2025-8671).
const (
	maxResets       = 1000 // in a burst
	resetsPerSecond = 100  // in the long run, in addition to one for each complete response
)

// minHonestAge is the age from which the reset of a stream does not count. The stream has occupied its place for that long, so
// [MaxStreams] limits the rate of such resets.
const minHonestAge = 100 * time.Millisecond

// countReset counts a stream that the peer has reset, or has made us reset.
func (c *Conn) countReset(s *Stream) {
	if !c.client && c.Now-s.opened < minHonestAge {
		c.resets++
	}
}

// limitResets ends the connection of a client that has reset too many streams. Its open streams are completed first.
func (c *Conn) limitResets() error {
	const reason = "too many streams were reset"
	if len(c.streams) == 0 {
		return &Error{EnhanceYourCalm, reason}
	}
	if !c.Exhausted() {
		c.GoAway(NoError, reason) // some clients abandon their open streams after any other code
	}
	return nil
}

// maxAbandoned is the number of reset streams whose late frames are recognized. It covers several round trips of [MaxStreams] streams.
const maxAbandoned = 1024

// abandoned are the streams that we have reset or ignored while the peer was still sending. Its frames in flight must be ignored
// (RFC 9113, 5.1).
type abandoned struct {
	window map[uint32]int64 // bytes that may still arrive, by ID
	order  []uint32         // the keys of window, oldest first
}

func (a *abandoned) add(id uint32, window int64) {
	if a.window == nil {
		a.window = map[uint32]int64{}
	}
	if len(a.order) == maxAbandoned {
		delete(a.window, a.order[0])
		a.order = a.order[1:]
	}
	a.window[id], a.order = window, append(a.order, id)
}

func (a *abandoned) contains(id uint32) bool {
	_, ok := a.window[id]
	return ok
}

// absorb reports whether a frame of this size can have been in flight, and deducts it from the window of its stream.
func (a *abandoned) absorb(id uint32, size int) bool {
	window, ok := a.window[id]
	if !ok || window < int64(size) {
		return false
	}
	a.window[id] = window - int64(size)
	return true
}
