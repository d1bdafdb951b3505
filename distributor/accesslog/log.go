package accesslog

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	full    = 32 << 10 // size in bytes at which a buffer is passed to the writer
	waiting = 64       // maximum number of buffers waiting for the writer
	// writeTimeout is how long a write to a FIFO may block.
	writeTimeout = time.Second
	// stopTimeout is how long a shutdown waits for the writer. Writes to a disk or to standard output cannot be interrupted.
	stopTimeout = 2 * writeTimeout
)

// Log is an access log file.
type Log struct {
	log     *slog.Logger
	stdout  *os.File
	full    chan []byte
	empty   chan []byte
	path    atomic.Pointer[string] // file to open next; nil: no change
	reopen  chan struct{}          // signals a new path
	release chan struct{}
	dropped atomic.Uint64
}

// New returns a Log. It writes nothing before Run.
func New(log *slog.Logger) *Log {
	return &Log{
		log: log, stdout: os.Stdout,
		full: make(chan []byte, waiting), empty: make(chan []byte, waiting),
		reopen: make(chan struct{}, 1), release: make(chan struct{}, 1),
	}
}

// Dropped returns the number of lines that were lost because the file was too slow or could not be written.
func (l *Log) Dropped() uint64 { return l.dropped.Load() }

// Open sets the file that Run writes to; "-" is standard output. If the path is unchanged, the file is reopened, as needed after log
// rotation. Open does not block, even if the writer does.
func (l *Log) Open(path string) {
	l.path.Store(&path)
	wakeup.Signal(l.reopen)
}

// Release closes the file until the next line is written. Unlike [Log.Open], it does not create the file of an idle process.
func (l *Log) Release() { wakeup.Signal(l.release) }

// Run writes lines until ctx ends, and then writes the remaining buffers. If that takes too long, it returns without them.
func (l *Log) Run(ctx context.Context) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.writeAll(ctx)
	}()
	<-ctx.Done()
	select {
	case <-ended:
	case <-time.After(stopTimeout):
		l.log.Error("the access log is blocked; its last lines are lost")
	}
}

func (l *Log) writeAll(ctx context.Context) {
	f := file{log: l.log, stdout: l.stdout}
	follow := func() {
		if path := l.path.Swap(nil); path != nil {
			f.close()
			if f.path != *path {
				f.failed = false
				problem.DaemonFault.Log(f.log, unwritable, nil)
			}
			f.path = *path
			if f.path != "" && f.path != "-" {
				f.write(nil) // logrotate needs the file of an idle site too, and a wrong path should show before lines are lost
			}
		}
	}
	write := func(b []byte) {
		follow()
		l.drop(b[f.write(b):])
		select {
		case l.empty <- b[:0]:
		default:
		}
	}
	for {
		select {
		case b := <-l.full:
			write(b)
		case <-l.reopen:
			follow()
		case <-l.release:
			f.close()
		case <-ctx.Done():
			for {
				select {
				case b := <-l.full:
					if f.failed { // another attempt would delay the shutdown
						l.drop(b)
						continue
					}
					write(b)
				default:
					f.close()
					return
				}
			}
		}
	}
}

// file is opened at the first write, which may be empty, and again after an error.
type file struct {
	path   string
	f      *os.File
	stdout *os.File
	log    *slog.Logger
	torn   bool // the last line is incomplete
	failed bool // the last write failed, and the error was logged
}

const unwritable = "cannot write the access log"

// write writes lines, and returns the length of those that were written completely.
func (f *file) write(b []byte) (n int) {
	var err error
	if f.f == nil {
		if f.f = f.stdout; f.path != "-" {
			f.f, err = openAppend(f.path)
		}
	}
	if err == nil {
		if f.f != f.stdout {
			_ = f.f.SetWriteDeadline(time.Now().Add(writeTimeout)) // only a FIFO needs and supports a deadline
		}
		n, err = f.writeLines(b)
	}
	if err != nil {
		f.close()
	}
	if f.failed != (err != nil) {
		problem.DaemonFault.Log(f.log, unwritable, err)
	}
	f.failed = err != nil
	return n
}

// writeLines is like write, for an open file. It removes a partial line, or ends it before the next one where that is impossible.
func (f *file) writeLines(b []byte) (int, error) {
	if f.torn {
		if _, err := f.f.WriteString("\n"); err != nil {
			return 0, err
		}
		f.torn = false
	}
	n, err := f.f.Write(b)
	whole := bytes.LastIndexByte(b[:n], '\n') + 1
	if whole < n {
		info, failed := f.f.Stat()
		f.torn = failed != nil || f.f == f.stdout || f.f.Truncate(info.Size()-int64(n-whole)) != nil
	}
	return whole, err
}

func (f *file) close() {
	if f.f != nil && f.f != f.stdout {
		f.f.Close()
	}
	f.f = nil
}

func (l *Log) drop(b []byte) {
	for _, c := range b {
		if c == '\n' {
			l.dropped.Add(1)
		}
	}
}

// Buffer collects the lines of one event loop.
type Buffer struct {
	log   *Log
	lines []byte
}

// Buffer returns a new buffer.
func (l *Log) Buffer() *Buffer { return &Buffer{log: l} }

// Add appends a line. beginning is the result of [Request.Append] or [Request.AppendCombined].
func (b *Buffer) Add(beginning []byte, o *Outcome) {
	if beginning[0] == '{' {
		b.lines = o.Append(append(b.lines, beginning...))
	} else {
		b.lines = o.appendCombined(b.lines, beginning)
	}
	if len(b.lines) >= full {
		b.Flush()
	}
}

// Flush passes all lines to the writer.
func (b *Buffer) Flush() {
	if len(b.lines) == 0 {
		return
	}
	select {
	case b.log.full <- b.lines:
	default:
		b.log.drop(b.lines)
		b.lines = b.lines[:0]
		return
	}
	select {
	case b.lines = <-b.log.empty:
	default:
		b.lines = make([]byte, 0, full+8<<10)
	}
}
