package tunnel

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// countingLine counts the bytes that are written to it, including those that still wait for a reader.
type countingLine struct {
	net.Conn
	written atomic.Int64
}

func (c *countingLine) Write(p []byte) (int, error) {
	c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func TestHostNeverFillsTheTerminalOfTheGuest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		line := &countingLine{Conn: here}
		host, sent := paceHost(line), []byte(strings.Repeat("GET / HTTP/1.1\r\n", 1000))
		defer host.Close()
		go func() { _, _ = host.Write(sent) }()
		synctest.Wait()
		if n := line.written.Load(); n != 0 {
			t.Errorf("the host has sent %d bytes before the guest was ready", n)
		}
		guest, err := paceGuest(there)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		const throttleAt = 4096 - 128
		if n := line.written.Load(); n == 0 || n >= throttleAt {
			t.Errorf("the host has sent %d bytes to a guest that does not read, want 1 to %d", n, throttleAt)
		}
		got := make([]byte, len(sent))
		if _, err := io.ReadFull(guest, got); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("the guest has received other data: %v", err)
		}
		guest.Close()
		if _, err := host.Write(sent); err == nil {
			t.Error("a write to a closed line succeeds")
		}
	})
}
