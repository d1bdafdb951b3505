package program

import (
	"bytes"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/plaintext"
)

// outputPipe copies the output of a program. Package exec would discard what it has not read within WaitDelay, as on an overloaded host.
type outputPipe struct {
	to   io.Writer
	from *os.File
	done chan struct{} // closed when the goroutine of copyOutput has ended
}

// copyOutput copies from a pipe until [outputPipe.finish] is called.
func copyOutput(to io.Writer, from *os.File) *outputPipe {
	p := &outputPipe{to, from, make(chan struct{})}
	go func() {
		defer close(p.done)
		_, _ = io.Copy(to, from) // only the deadline makes it fail
	}()
	return p
}

// finish waits up to timeout for all writers to close the pipe, copies what they have written until then, and closes it.
func (p *outputPipe) finish(timeout time.Duration) {
	defer p.from.Close()
	_ = p.from.SetReadDeadline(time.Now().Add(timeout)) // pipes support deadlines
	<-p.done
	_ = p.from.SetReadDeadline(time.Time{})
	if unread, err := unix.IoctlGetUint32(int(p.from.Fd()), unix.TIOCINQ); err == nil {
		_, _ = io.CopyN(p.to, p.from, int64(unread))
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
	return strings.TrimSpace(plaintext.Line(string(line), MaxWords))
}
