package tunnel

import (
	"bufio"
	"encoding/binary"
	"io"
	"sync"
)

// maxFrame is the maximum payload of a frame, in bytes. The kernel throttles a terminal when its buffer of 4 KiB is almost full, and
// user-mode Linux then never receives from that line again (arch/um/drivers/line.c, line_unthrottle).
const maxFrame = 2 << 10

// pacedLine adds flow control to a serial line: each side sends one frame, and then waits until the other side has read it.
//
// A frame is the length of its payload as a big-endian uint16, followed by the payload. An empty frame is a credit, which permits the
// next frame. One goroutine may read, and one may write.
type pacedLine struct {
	line    io.ReadWriteCloser
	sending sync.Mutex // held while a frame is written

	credit chan struct{} // of capacity one
	frames chan []byte   // of capacity one, so that receive never blocks
	ended  chan struct{} // closed after err is set
	err    error
	unread []byte // the rest of the current frame
}

// paceHost returns the host's end of a line. It sends nothing before the guest has put its terminal into raw mode.
func paceHost(line io.ReadWriteCloser) *pacedLine {
	l := &pacedLine{line: line, credit: make(chan struct{}, 1), frames: make(chan []byte, 1), ended: make(chan struct{})}
	go func() {
		l.err = l.receive()
		close(l.ended)
	}()
	return l
}

// paceGuest returns the guest's end of a line, which must be in raw mode.
func paceGuest(line io.ReadWriteCloser) (*pacedLine, error) {
	l := paceHost(line)
	l.credit <- struct{}{}
	return l, l.send(nil)
}

// receive passes frames to Read and credits to Write, until the line fails.
func (l *pacedLine) receive() error {
	in := bufio.NewReader(l.line)
	for {
		var size uint16
		if err := binary.Read(in, binary.BigEndian, &size); err != nil {
			return err
		}
		if size == 0 {
			l.credit <- struct{}{}
			continue
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(in, frame); err != nil {
			return err
		}
		l.frames <- frame
	}
}

func (l *pacedLine) send(payload []byte) error {
	l.sending.Lock()
	defer l.sending.Unlock()
	_, err := l.line.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(payload))), payload...))
	return err
}

// Read implements [io.Reader].
func (l *pacedLine) Read(p []byte) (int, error) {
	if len(l.unread) == 0 {
		select {
		case l.unread = <-l.frames:
		case <-l.ended:
			return 0, l.err
		}
		if err := l.send(nil); err != nil {
			return 0, err
		}
	}
	n := copy(p, l.unread)
	l.unread = l.unread[n:]
	return n, nil
}

// Write implements [io.Writer].
func (l *pacedLine) Write(p []byte) (n int, err error) {
	for n < len(p) {
		select {
		case <-l.credit:
		case <-l.ended:
			return n, l.err
		}
		frame := p[n:min(n+maxFrame, len(p))]
		if err := l.send(frame); err != nil {
			return n, err
		}
		n += len(frame)
	}
	return n, nil
}

// Close implements [io.Closer].
func (l *pacedLine) Close() error { return l.line.Close() }
