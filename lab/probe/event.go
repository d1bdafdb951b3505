package probe

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Kind of an [Event].
type Kind string

const (
	Ready    Kind = "ready"    // the probe is measuring, or the back end is listening
	OK       Kind = "ok"       // a connection or datagram received a reply
	Fail     Kind = "fail"     // it did not; Error has the reason
	Stall    Kind = "stall"    // an established stream continued after a pause, from Start to At
	Broken   Kind = "broken"   // an established stream ended or returned wrong data; Error has the details
	Tick     Kind = "tick"     // current state of all streams
	Answers  Kind = "answers"  // answers to an ARP request or neighbour solicitation; At is when the next one was due
	Listened Kind = "listened" // a back end has served a client
	Worked   Kind = "worked"   // a unit of work, due at Start, was completed
	Slowed   Kind = "slowed"   // a client has reduced its rate; see [Throttled]
	Stopped  Kind = "stopped"  // added by the lab after the last event of a process; At is when it was stopped
)

// Event is one line of a probe's output.
type Event struct {
	Kind   Kind          `json:"kind"`
	At     time.Duration `json:"at"`              // end, CLOCK_MONOTONIC, nanoseconds
	Start  time.Duration `json:"start,omitempty"` // start
	Late   time.Duration `json:"late,omitempty"`  // OK, Fail: time before Start in which the client itself was delayed
	Open   time.Duration `json:"open,omitempty"`  // OK: when the kernel completed the TCP handshake; 0 if unknown
	Server string        `json:"server,omitempty"`
	Client string        `json:"client,omitempty"` // client address as seen by the server
	Stream int           `json:"stream,omitempty"`
	Error  string        `json:"error,omitempty"`
	MACs   []string      `json:"macs,omitempty"` // Answers: hosts that claimed the address, with or without a request
	// Answered has the hosts that answered this request. If there are two, both had the address at the same time and were reachable.
	Answered []string      `json:"answered,omitempty"`
	Alive    int           `json:"alive,omitempty"`  // Tick: streams that are not broken
	Silent   time.Duration `json:"silent,omitempty"` // Tick: longest current wait for a reply on a working stream
	Fewer    int           `json:"fewer,omitempty"`  // Slowed: factor by which the rate is reduced
}

// Now returns CLOCK_MONOTONIC.
func Now() time.Duration { return time.Duration(clock(unix.CLOCK_MONOTONIC)) }

// clock returns the time of a kernel clock in nanoseconds, with a system call.
func clock(id int32) int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(id, &ts); err != nil {
		panic("probe: no clock: " + err.Error()) // impossible on Linux
	}
	return ts.Nano()
}

// Writer writes events. It is safe for concurrent use.
type Writer struct {
	mu sync.Mutex
	w  io.Writer
}

func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Write writes an event. An error means that the reader is gone; the probe continues until it is stopped.
func (w *Writer) Write(e Event) {
	b, err := json.Marshal(e)
	if err != nil {
		panic("probe: " + err.Error()) // impossible: plain fields
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	_, _ = w.w.Write(append(b, '\n'))
}

// ReadEvents reads events until the end of r and passes each to fn.
func ReadEvents(r io.Reader, fn func(Event)) error {
	sc := bufio.NewScanner(r)
	sc.Buffer(nil, 1<<20)
	for sc.Scan() {
		var e Event
		if err := json.Unmarshal(sc.Bytes(), &e); err != nil {
			return fmt.Errorf("failed to read an event of a probe: %w: %.100q", err, sc.Text())
		}
		fn(e)
	}
	return sc.Err()
}
