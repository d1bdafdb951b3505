package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// dialer opens a connection to a proxy.
type dialer func(context.Context) (net.Conn, error)

func plain(p *proxy) dialer {
	return func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", p.address())
	}
}

// secured returns a dialer that uses TLS 1.3 with X25519, like browsers. With a cache, it resumes sessions.
func secured(port int, sessions tls.ClientSessionCache) dialer {
	d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, ServerName: "localhost", MinVersion: tls.VersionTLS13,
		CurvePreferences: []tls.CurveID{tls.X25519}, ClientSessionCache: sessions}}
	at := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	return func(ctx context.Context) (net.Conn, error) { return d.DialContext(ctx, "tcp", at) }
}

const (
	secureRate = 2000
	newClients = 500
	visits     = 500 // connections per second of measurement; in a fixed time, a busy machine makes too few for a stable result
)

// visit opens a connection and sends one request. It reports whether the session was resumed.
func visit(ctx context.Context, dial dialer) (resumed bool, err error) {
	c, err := dial(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(20 * time.Second))
	return c.(*tls.Conn).ConnectionState().DidResume, get(c, bufio.NewReaderSize(c, 512))
}

// handshakes returns the proxy's CPU time per connection with one request, in µs, and the number of connections per second.
func handshakes(rsa, resumed bool) func(context.Context, *proxy, options) ([2]float64, error) {
	return func(ctx context.Context, p *proxy, o options) ([2]float64, error) {
		port := p.secure
		if rsa {
			port = p.rsa
		}
		most := int64(visits * o.seconds)
		var n, begun atomic.Int64
		var g sync.WaitGroup
		var mu sync.Mutex
		var failed error
		begin, own := time.Now(), used(p.process.Pid)
		for range 16 {
			g.Go(func() {
				var sessions tls.ClientSessionCache
				if resumed {
					sessions = tls.NewLRUClientSessionCache(1)
				}
				dial := secured(port, sessions)
				for i := 0; begun.Add(1) <= most; i++ {
					got, err := visit(ctx, dial)
					if err == nil && got != (resumed && i > 0) {
						err = fmt.Errorf("connection %d: resumed: %v", i, got)
					}
					if err != nil {
						mu.Lock()
						failed = errors.Join(failed, err)
						mu.Unlock()
						return
					}
					n.Add(1)
				}
			})
		}
		g.Wait()
		if failed != nil {
			return [2]float64{}, failed
		}
		return [2]float64{(used(p.process.Pid) - own) / float64(n.Load()) * 1e6, float64(n.Load()) / time.Since(begin).Seconds()}, nil
	}
}

// latenciesWithHandshakes measures requests on established connections while new clients connect.
func latenciesWithHandshakes(ctx context.Context, p *proxy, o options) ([2]float64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dial := secured(p.secure, nil)
	var g sync.WaitGroup
	defer g.Wait()
	defer cancel()
	g.Go(func() {
		for tick := time.NewTicker(time.Second / newClients); ctx.Err() == nil; <-tick.C {
			g.Go(func() { visit(ctx, dial) })
		}
	})
	return latencies(ctx, o, secureRate, dial)
}
