package daemon

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// maxQueuedLog limits the log lines that wait for a stalled reader, in bytes.
	maxQueuedLog = 1 << 20
	// flushTimeout is how long an ending process waits for its log.
	flushTimeout = 2 * time.Second
)

// logQueue is a writer that never blocks, so that a stalled pipe or disk cannot stop a daemon. Each Write is one line, which is written or
// dropped as a whole.
type logQueue struct {
	out     io.Writer
	wake    chan struct{} // capacity 1
	dropped atomic.Uint64

	mu      sync.Mutex // guards the following fields
	lines   [][]byte
	size    int             // bytes that have not been written yet
	flushes []chan struct{} // closed when lines have been written
}

func newLogQueue(out io.Writer) *logQueue { return &logQueue{out: out, wake: make(chan struct{}, 1)} }

// Write implements [io.Writer].
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size+len(line) > maxQueuedLog {
		q.dropped.Add(1)
	} else {
		q.lines, q.size = append(q.lines, append([]byte(nil), line...)), q.size+len(line)
	}
	wakeup.Signal(q.wake)
	return len(line), nil
}

// run writes the lines until stop is closed. After lines were dropped, it calls report with their number.
func (q *logQueue) run(stop <-chan struct{}, report func(dropped uint64)) {
	var reported uint64
	for {
		select {
		case <-stop:
			return
		case <-q.wake:
		}
		q.mu.Lock()
		lines, flushes := q.lines, q.flushes
		q.lines, q.flushes = nil, nil
		q.mu.Unlock()
		var failed error
		for _, line := range lines {
			if _, failed = q.out.Write(line); failed != nil {
				q.dropped.Add(1)
			}
			q.mu.Lock()
			q.size -= len(line)
			q.mu.Unlock()
		}
		for _, done := range flushes {
			close(done)
		}
		if n := q.dropped.Load(); n > reported && failed == nil && len(lines) > 0 {
			report(n - reported)
			reported = n
		}
	}
}

// flush waits until all earlier lines have been written, for up to flushTimeout.
func (q *logQueue) flush() {
	done := make(chan struct{})
	q.mu.Lock()
	q.flushes = append(q.flushes, done)
	q.mu.Unlock()
	wakeup.Signal(q.wake)
	select {
	case <-done:
	case <-time.After(flushTimeout):
	}
}
