// Package tunnel makes ports of a lab's hosts available on the machine that runs the lab. If the lab has its own kernel, all connections
// share a serial line to it.
package tunnel

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/yamux"
)

const (
	dialTimeout = time.Minute // includes the time until a daemon of the lab has started
	maxName     = 256         // maximum length of a host name on the line, in bytes
)

// Dial connects to the forwarded port of a host.
type Dial func(ctx context.Context, host string) (net.Conn, error)

// Listen forwards connections from a local address to a host, until ctx ends. Port 0 selects a free port; the actual address is returned.
func Listen(ctx context.Context, address, host string, dial Dial) (net.Addr, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go forward(ctx, c, host, dial)
		}
	}()
	return l.Addr(), nil
}

func forward(ctx context.Context, c net.Conn, host string, dial Dial) {
	defer c.Close()
	trying, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	to, err := dial(trying, host)
	if err != nil {
		return
	}
	join(ctx, c, to)
}

// join copies data between two connections until one of them ends.
func join(ctx context.Context, a, b net.Conn) {
	closeBoth := sync.OnceFunc(func() {
		a.Close()
		b.Close()
	})
	defer closeBoth()
	defer context.AfterFunc(ctx, closeBoth)()
	var both sync.WaitGroup
	for _, way := range [][2]net.Conn{{a, b}, {b, a}} {
		both.Go(func() {
			defer closeBoth()
			_, _ = io.Copy(way[0], way[1])
		})
	}
	both.Wait()
}

func config() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput = io.Discard
	c.EnableKeepAlive = false // a kernel that is booting or starved of CPU is slow, not dead
	c.ConnectionWriteTimeout = time.Minute
	c.StreamOpenTimeout = 0 // would close the session if the kernel takes longer to boot
	return c
}

// OverLine returns a Dial for the hosts of the lab at the other end of a serial line, where [Serve] must run.
func OverLine(line io.ReadWriteCloser) (Dial, error) {
	s, err := yamux.Client(paceHost(line), config())
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, host string) (net.Conn, error) {
		c, err := s.OpenStream()
		if err != nil {
			return nil, err
		}
		if _, err := fmt.Fprintln(c, host); err != nil {
			c.Close()
			return nil, err
		}
		return c, nil
	}, nil
}

// Serve forwards connections from a serial line to the hosts of this lab, until ctx or the line ends.
func Serve(ctx context.Context, line io.ReadWriteCloser, dial Dial) error {
	paced, err := paceGuest(line)
	if err != nil {
		return err
	}
	s, err := yamux.Server(paced, config())
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	for {
		c, err := s.AcceptStream()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, io.EOF) || errors.Is(err, yamux.ErrSessionShutdown) {
				return nil
			}
			return err
		}
		go func() {
			in := bufio.NewReaderSize(c, maxName)
			name, err := in.ReadSlice('\n')
			if err != nil {
				c.Close()
				return
			}
			forward(ctx, &buffered{c, in}, strings.TrimSpace(string(name)), dial)
		}()
	}
}

// buffered is a connection whose first bytes have already been read.
type buffered struct {
	net.Conn
	in *bufio.Reader
}

func (b *buffered) Read(p []byte) (int, error) { return b.in.Read(p) }
