package pod

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	connectTimeout = time.Second
	maxTarget      = 64 // bytes of an address with a port
)

// connector tests TCP ports from the director's network for the controller's container, because a firewall may admit the address of the
// node, but not its director's. A request is a line with the target, and its response the error number, or 0.
type connector struct {
	mu      sync.RWMutex // guards network, and keeps it open
	network *network
}

func (c *connector) use(n *network) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.network = n
}

// listen serves in the background, until ctx ends.
func (c *connector) listen(ctx context.Context, path string) error {
	_ = os.Remove(path) // of the previous container
	l, err := new(net.ListenConfig).Listen(ctx, "unix", path)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go c.respond(conn)
		}
	}()
	return nil
}

func (c *connector) respond(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * connectTimeout)) // the read fails too
	var text string
	_, _ = fmt.Fscanln(io.LimitReader(conn, maxTarget), &text) // text is then invalid
	target, err := netip.ParseAddrPort(text)
	c.mu.RLock()
	defer c.mu.RUnlock()
	if err != nil || c.network == nil {
		return
	}
	err = c.network.within(func() error {
		probe, err := net.DialTimeout("tcp", target.String(), connectTimeout)
		if err != nil {
			return err
		}
		return probe.Close()
	})
	if number, ok := errors.AsType[syscall.Errno](err); ok || err == nil {
		fmt.Fprintln(conn, int(number))
	}
}

// Connect opens and closes a TCP connection from the address of this pod's director.
func Connect(ctx context.Context, to netip.AddrPort) error {
	return connectThrough(ctx, connectPath, to)
}

func connectThrough(ctx context.Context, path string, to netip.AddrPort) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return fmt.Errorf("the director's container does not respond: %v", err) // not wrapped, because the target has not refused
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	fmt.Fprintln(conn, to)
	var number int
	if _, err := fmt.Fscanln(conn, &number); err != nil || number == 0 {
		return err
	}
	return syscall.Errno(number)
}
