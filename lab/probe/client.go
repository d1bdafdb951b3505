package probe

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Headers in which the HTTP back end returns its own name and the client's address.
const (
	serverHeader = "X-Lab-Server"
	clientHeader = "X-Lab-Client"
)

// kindOf returns the type of a network error in one word.
func kindOf(err error) string {
	var ne net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "reset"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "unreachable"
	case errors.As(err, &ne) && ne.Timeout(), errors.Is(err, os.ErrDeadlineExceeded):
		return "timeout"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "closed"
	}
	return err.Error()
}

// every calls fn at each multiple of d until ctx ends. Late ticks are skipped. If the client is [Throttled], fn receives the time by
// which the next call is postponed.
func every(ctx context.Context, d time.Duration, fn func(n int, postponed time.Duration)) {
	t := time.NewTicker(d)
	defer t.Stop()
	for n, interval := 0, d; ; n++ {
		if next := stretched(ctx, d, maxPause); next != interval {
			interval = next
			t.Reset(interval)
		}
		fn(n, interval-d)
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
	}
}

// attempts runs try every d, each in its own goroutine so that slow ones do not delay others, and writes an event for each. try completes
// the event.
func attempts(ctx context.Context, w *Writer, d time.Duration, try func(n int, e *Event) error) {
	var wg sync.WaitGroup
	last := Now()
	w.Write(Event{Kind: Ready, At: last})
	every(ctx, d, func(n int, _ time.Duration) {
		now := Now()
		late := max(now-last-d, 0)
		last = now
		wg.Go(func() {
			e := Event{Kind: OK, Start: Now(), Late: late}
			if err := try(n, &e); err != nil {
				e = Event{Kind: Fail, Start: e.Start, Late: late, Error: kindOf(err)}
			}
			e.At = Now()
			w.Write(e)
		})
	})
	wg.Wait()
}

// PageOptions configure [Pages].
type PageOptions struct {
	Target         netip.AddrPort
	Host, Path     string       // of the page; "": the target and /
	From           []netip.Addr // the client's addresses, used in turn; none: selected by the kernel
	Every, Timeout time.Duration
}

// Pages opens a new TCP connection at each interval, requests a page and closes the connection. It runs until ctx ends and then waits for
// running attempts, which have a timeout.
func Pages(ctx context.Context, w *Writer, o PageOptions) {
	request := []byte("GET " + cmp.Or(o.Path, "/") + " HTTP/1.1\r\nHost: " + cmp.Or(o.Host, o.Target.String()) + "\r\nConnection: close\r\n\r\n")
	attempts(ctx, w, o.Every, func(n int, e *Event) error {
		dialer := net.Dialer{Timeout: o.Timeout}
		if len(o.From) > 0 {
			dialer.LocalAddr = &net.TCPAddr{IP: o.From[n%len(o.From)].AsSlice()}
		}
		deadline := time.Now().Add(o.Timeout)
		c, err := dialer.Dial("tcp", o.Target.String())
		if err != nil {
			return err
		}
		defer c.Close()
		e.Open = opened(c.(*net.TCPConn), e.Start)
		if err := c.SetDeadline(deadline); err != nil {
			return err
		}
		if _, err := c.Write(request); err != nil {
			return err
		}
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if _, err := io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20)); err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		e.Server, e.Client = resp.Header.Get(serverHeader), resp.Header.Get(clientHeader)
		return nil
	})
}

// opened returns when the handshake of a connection that started at start was complete. The kernel's measurement is more precise than that
// of a process that must be woken first, but it is not available after a retransmission.
func opened(c *net.TCPConn, start time.Duration) time.Duration {
	now := Now()
	raw, err := c.SyscallConn()
	if err != nil {
		return now
	}
	_ = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && info.Total_retrans == 0 && info.Rtt > 0 {
			now = min(now, start+time.Duration(info.Rtt)*time.Microsecond)
		}
	})
	return now
}

// Datagrams sends a numbered datagram from a new port every d and waits for the reply, which contains the name of the server after the
// number.
func Datagrams(ctx context.Context, w *Writer, target netip.AddrPort, d, timeout time.Duration) {
	attempts(ctx, w, d, func(n int, e *Event) error {
		c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(target))
		if err != nil {
			return err
		}
		defer c.Close()
		if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		var msg [8]byte
		binary.BigEndian.PutUint64(msg[:], uint64(n))
		if _, err := c.Write(msg[:]); err != nil {
			return err
		}
		buf := make([]byte, 512)
		m, err := c.Read(buf)
		if err != nil {
			return err
		}
		if m < len(msg) || !bytes.Equal(buf[:len(msg)], msg[:]) {
			return errors.New("wrong echo")
		}
		e.Server, e.Client, _ = strings.Cut(string(buf[len(msg):m]), " ")
		return nil
	})
}

// stream is a long-lived connection.
type stream struct {
	mu     sync.Mutex
	last   time.Duration // of the last echo, plus the time for which the client itself pauses
	broken bool
}

// StreamOptions configure [Stream].
type StreamOptions struct {
	Target   netip.AddrPort
	Count    int
	Every    time.Duration // between two sequence numbers on each stream
	Timeout  time.Duration // for opening a stream, and for a reply
	Lifetime time.Duration // after this time a stream is closed and replaced; 0: never
}

// openings is the number of streams that are opened concurrently: a thousand would block all hosts of a lab for seconds.
const openings = 16

// Stream keeps TCP connections to an echo server open and sends sequence numbers on each of them. A stream is broken if it cannot be opened,
// ends too early, returns unexpected data, or receives nothing within the timeout. Streams with a lifetime start at different points of it,
// so that they do not end together.
func Stream(ctx context.Context, w *Writer, o StreamOptions) {
	streams := make([]*stream, o.Count)
	conns := make([]net.Conn, o.Count)
	var wg, open sync.WaitGroup
	slots := make(chan struct{}, openings)
	for i := range streams {
		streams[i] = &stream{last: Now()}
		slots <- struct{}{}
		open.Go(func() {
			conns[i] = streams[i].open(ctx, w, i, &o)
			<-slots
		})
	}
	open.Wait()
	for i, s := range streams {
		wg.Go(func() {
			select { // staggered, to avoid a burst
			case <-time.After(o.Every * time.Duration(i) / time.Duration(o.Count)):
			case <-ctx.Done():
			}
			left := o.Lifetime * time.Duration(i+1) / time.Duration(o.Count)
			for c := conns[i]; c != nil && s.run(ctx, w, i, c, &o, left); left = o.Lifetime {
				c = s.open(ctx, w, i, &o)
			}
		})
	}
	w.Write(Event{Kind: Ready, At: Now()})
	tick := func(int, time.Duration) {
		e := Event{Kind: Tick, At: Now()}
		for _, s := range streams {
			s.mu.Lock()
			if !s.broken {
				e.Alive++
				e.Silent = max(e.Silent, e.At-s.last)
			}
			s.mu.Unlock()
		}
		w.Write(e)
	}
	every(ctx, max(o.Every, 100*time.Millisecond), tick)
	wg.Wait()
	tick(0, 0)
}

// open returns nil if the stream cannot be opened and is therefore broken.
func (s *stream) open(ctx context.Context, w *Writer, i int, o *StreamOptions) net.Conn {
	dialer := net.Dialer{Timeout: o.Timeout}
	c, err := dialer.DialContext(ctx, "tcp", o.Target.String())
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		if ctx.Err() == nil {
			s.broken = true
			w.Write(Event{Kind: Broken, At: Now(), Stream: i, Error: "not opened: " + kindOf(err)})
		}
		return nil
	}
	s.last = Now()
	return c
}

// run uses a connection until ctx or its lifetime ends, and reports whether the lifetime ended.
func (s *stream) run(ctx context.Context, w *Writer, i int, c net.Conn, o *StreamOptions, lifetime time.Duration) bool {
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	life := ctx
	if lifetime > 0 {
		var cancel context.CancelFunc
		life, cancel = context.WithTimeout(ctx, lifetime)
		defer cancel()
	}
	var msg, echo [8]byte
	var failed error
	every(life, o.Every, func(n int, postponed time.Duration) {
		if failed != nil {
			return
		}
		binary.BigEndian.PutUint64(msg[:], uint64(n)<<16|uint64(i))
		failed = func() error {
			if err := c.SetDeadline(time.Now().Add(o.Timeout)); err != nil {
				return err
			}
			if _, err := c.Write(msg[:]); err != nil {
				return err
			}
			if _, err := io.ReadFull(c, echo[:]); err != nil {
				return err
			}
			if msg != echo {
				return errors.New("wrong echo")
			}
			return nil
		}()
		if ctx.Err() != nil {
			return
		}
		now := Now()
		s.mu.Lock()
		if failed != nil {
			s.broken = true
			w.Write(Event{Kind: Broken, At: now, Stream: i, Error: kindOf(failed)})
		} else {
			if now-s.last > 2*o.Every {
				w.Write(Event{Kind: Stall, Start: s.last, At: now, Stream: i})
			}
			s.last = now + postponed
		}
		s.mu.Unlock()
	})
	return failed == nil && ctx.Err() == nil
}
