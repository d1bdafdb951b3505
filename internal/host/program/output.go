package program

import (
	"bytes"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/phrase"
)

// pipeSize is the default capacity of a pipe; see pipe(7).
const pipeSize = 64 << 10

// outputPipe copies the output of a program. Package exec would discard what it has not read within WaitDelay, as on an overloaded host.
type outputPipe struct {
	to   io.Writer
	from *os.File
	done chan error // capacity 1: the result of the goroutine of copyOutput
}

// copyOutput copies from a pipe until [outputPipe.finish] is called.
func copyOutput(to io.Writer, from *os.File) *outputPipe {
	p := &outputPipe{to, from, make(chan error, 1)}
	go func() {
		_, err := io.Copy(to, from)
		p.done <- err
	}()
	return p
}

// finish waits up to timeout for all writers to close the pipe, copies what they have written until then, and closes it.
func (p *outputPipe) finish(timeout time.Duration) {
	defer p.from.Close()
	_ = p.from.SetReadDeadline(time.Now().Add(timeout)) // pipes support deadlines
	if <-p.done == nil {
		return
	}
	if raw, err := p.from.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			rest := make([]byte, pipeSize)
			n, _ := unix.Read(int(fd), rest) // it does not block
			_, _ = p.to.Write(rest[:max(n, 0)])
		})
	}
}

// firstLine keeps the beginning of its input, and its end, where interpreters report their errors.
type firstLine struct{ b, tail []byte }

func (f *firstLine) Write(p []byte) (int, error) {
	f.b = append(f.b, p[:min(len(p), MaxWords-len(f.b))]...)
	f.tail = append(f.tail, p[max(0, len(p)-MaxWords):]...)
	f.tail = f.tail[max(0, len(f.tail)-MaxWords):]
	return len(p), nil
}

func (f *firstLine) String() string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(f.b), []byte("\n"))
	return strings.TrimSpace(phrase.Line(string(line), MaxWords))
}
