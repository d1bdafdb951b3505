package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// stallDownloads starts n large downloads that stop reading, and returns when the proxy has filled their buffers. They last until ctx ends.
func stallDownloads(ctx context.Context, p *proxy, n int) error {
	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		_ = raw.Control(func(fd uintptr) { // only fails for a closed socket
			// The segments of loopback are so large that the proxy's socket would start with a buffer of megabytes.
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, 1460)
		})
		return err
	}}
	for range n {
		c, err := d.DialContext(ctx, "tcp", p.address())
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = c.Close() })
		_ = c.SetDeadline(time.Now().Add(10 * time.Second))
		if _, err := io.WriteString(c, "GET /large HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
			return err
		}
		if _, err := io.ReadFull(c, make([]byte, 1024)); err != nil {
			return fmt.Errorf("a slow client got no response: %w", err)
		}
	}
	for before := -1.0; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		now := used(p.process.Pid)
		if now-before < 0.005 {
			break
		}
		before = now
	}
	return ctx.Err()
}
