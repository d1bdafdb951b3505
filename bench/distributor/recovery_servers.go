package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// condition is how an application treats requests.
type condition int32

const (
	working  condition = iota
	hanging            // no responses, not even to checks, until the condition ends
	slowed             // each request takes longer than clients wait
	failing            // status 503 at once
	dropping           // the connection is closed without a response
)

const (
	badPath   = "/broken" // is always dropped
	switching = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n" // for the key in RFC 6455, section 1.3
)

// application is a server whose workers sleep. Like most, it completes a request even if its client has left.
type application struct {
	address   string
	work      time.Duration
	workers   chan struct{}
	condition atomic.Int32
	thaw      sync.RWMutex // locked while it hangs
	server    *http.Server
	stopped   context.CancelFunc
}

func (a *application) start() error {
	ln, err := net.Listen("tcp", a.address)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &http.Server{Handler: a, BaseContext: func(net.Listener) context.Context { return ctx }}
	a.address, a.server, a.stopped = ln.Addr().String(), s, cancel
	go func() { _ = s.Serve(ln) }() // until stop
	return nil
}

// stop closes the port and the WebSockets. Requests in progress are completed in the background.
func (a *application) stop() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = a.server.Shutdown(ctx) // reports that it has not waited
	a.stopped()
}

// suffer puts the application into a condition for a time.
func (a *application) suffer(c condition, d time.Duration) {
	if c == hanging {
		a.thaw.Lock()
		defer a.thaw.Unlock()
	}
	a.condition.Store(int32(c))
	time.Sleep(d)
	a.condition.Store(int32(working))
}

func (a *application) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.thaw.RLock()
	c := condition(a.condition.Load())
	a.thaw.RUnlock()
	switch {
	case r.URL.Path == "/health":
		return
	case c == dropping || r.URL.Path == badPath:
		panic(http.ErrAbortHandler)
	case c == failing:
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	case c == slowed:
		time.Sleep(usualPatience + time.Second)
	}
	a.workers <- struct{}{}
	time.Sleep(a.work)
	<-a.workers
	if r.Header.Get("Upgrade") == "" {
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, switching); err == nil {
		defer context.AfterFunc(r.Context(), func() { conn.Close() })()
		_, _ = io.Copy(io.Discard, conn) // until either side closes
	}
}
