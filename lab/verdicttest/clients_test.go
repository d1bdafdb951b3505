//go:build soak && kernel

//test:soak-verdict

package verdicttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	clientTimeout  = 2500 * time.Millisecond
	clientInterval = 125 * time.Millisecond
)

// traffic is the ordinary clients of a site, and optionally new clients whose requests get no reply.
type traffic struct {
	quiet, flood atomic.Bool

	mu      sync.Mutex // guards results
	results []result
}

type result struct {
	start time.Time
	ok    bool
}

// clientAddress returns the address of a client. No reply reaches those from 256 on, because the host of the clients lacks them.
func (s *site) clientAddress(n int) netip.Addr {
	if s.ipv6 {
		return netip.MustParseAddr(fmt.Sprintf("2001:db8:%x:%x::1", n>>8, n&255))
	}
	return netip.AddrFrom4([4]byte{198, byte(18 + n>>8), byte(n), 1})
}

func newTraffic(s *site) *traffic {
	t := new(traffic)
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	s.t.Cleanup(func() { cancel(); all.Wait() })
	all.Go(func() {
		for tick := time.Tick(clientInterval); ctx.Err() == nil; <-tick {
			if t.flood.Load() {
				all.Go(func() { s.request(s.clientAddress(256 + rand.IntN(256))) })
			}
			if !t.quiet.Load() {
				all.Go(func() { t.add(result{time.Now(), s.request(s.clientAddress(rand.IntN(s.clients)))}) })
			}
		}
	})
	return t
}

func (t *traffic) add(r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.results = append(t.results, r)
}

// failures counts the requests that started in a period before those that may still be waiting.
func (t *traffic) failures(period time.Duration) (failed, all int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	end := time.Now().Add(-clientTimeout - clientInterval)
	for _, r := range t.results {
		if r.start.Before(end) && r.start.After(end.Add(-period)) {
			all++
			if !r.ok {
				failed++
			}
		}
	}
	return failed, all
}

func socketAddress(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is4() {
		return &unix.SockaddrInet4{Addr: a.Addr().As4(), Port: int(a.Port())}
	}
	return &unix.SockaddrInet6{Addr: a.Addr().As16(), Port: int(a.Port())}
}

// request reports whether a client is served.
func (s *site) request(from netip.Addr) bool {
	c := s.dial(from, s.vip, s.udp)
	defer c.Close()
	return exchange(c, "GET / HTTP/1.0\r\nHost: site\r\n\r\n")
}

// dial starts a connection. It returns nil after an error.
func (s *site) dial(from netip.Addr, to netip.AddrPort, udp bool) *os.File {
	family, kind := unix.AF_INET, unix.SOCK_STREAM
	if s.ipv6 {
		family = unix.AF_INET6
	}
	if udp {
		kind = unix.SOCK_DGRAM
	}
	var fd int
	err := s.world.Machine("client").Do(func() (err error) {
		fd, err = unix.Socket(family, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil
	}
	err = errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TRANSPARENT, 1),
		unix.Bind(fd, socketAddress(netip.AddrPortFrom(from, 0))))
	_ = unix.Connect(fd, socketAddress(to)) // the first write waits for the result
	f := os.NewFile(uintptr(fd), "client")
	if err != nil {
		_ = f.Close()
		return nil
	}
	return f
}

// exchange reports whether a request gets status 200.
func exchange(f *os.File, request string) bool {
	if f.SetDeadline(time.Now().Add(clientTimeout)) != nil {
		return false
	}
	if _, err := f.WriteString(request); err != nil {
		return false
	}
	b := make([]byte, 1000)
	n, _ := f.Read(b)
	return bytes.Contains(b[:n], []byte(" 200 "))
}
