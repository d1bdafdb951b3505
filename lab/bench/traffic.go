package main

import (
	"flag"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// traffic makes this program generate or receive traffic on a host of the lab, instead of measuring.
type traffic struct {
	sink, send  string
	connections int
	length      time.Duration
}

func (t *traffic) flags(f *flag.FlagSet) {
	f.StringVar(&t.sink, "sink", "", "inside the lab: receive and discard data on `ADDRESS`")
	f.StringVar(&t.send, "send", "", "inside the lab: send data to `ADDRESS` and print the throughput in bytes per second")
	f.IntVar(&t.connections, "connections", 1, "for -send: use `N` concurrent connections")
	f.DurationVar(&t.length, "for", 3*time.Second, "for -send: measure for `TIME`, after one second of warm-up")
}

func (t *traffic) wanted() bool { return t.sink != "" || t.send != "" }

func (t *traffic) run(stdout io.Writer) error {
	if t.sink != "" {
		return receive(t.sink)
	}
	n, err := t.sent()
	if err == nil {
		_, err = fmt.Fprintln(stdout, n)
	}
	return err
}

// receive discards all received data until the process is killed.
func receive(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			_, _ = io.Copy(io.Discard, c)
		}()
	}
}

// sent sends data over many connections, and returns the throughput in bytes per second, without the first second.
func (t *traffic) sent() (uint64, error) {
	var sum atomic.Uint64
	var all sync.WaitGroup
	end := time.Now().Add(time.Second + t.length)
	errs := make(chan error, t.connections)
	for range t.connections {
		all.Go(func() {
			c, err := net.DialTimeout("tcp", t.send, 3*time.Second)
			if err != nil {
				errs <- err
				return
			}
			defer c.Close()
			_ = c.(*net.TCPConn).SetWriteBuffer(16 << 10) // buffered data has not been received yet
			_ = c.SetDeadline(end)
			b := make([]byte, 4<<10)
			for {
				n, err := c.Write(b)
				sum.Add(uint64(n))
				if err != nil {
					return // the time has expired
				}
			}
		})
	}
	time.Sleep(time.Second)
	before := sum.Load()
	all.Wait()
	select {
	case err := <-errs:
		return 0, err
	default:
		return uint64(float64(sum.Load()-before) / t.length.Seconds()), nil
	}
}
