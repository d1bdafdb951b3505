// Package apptest is a web application that fails on request, for tests and benchmarks of load balancers.
package apptest

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// Fault is a way in which a server mistreats requests. Several can be in force at once.
type Fault int

// The faults. Unless stated, they spare the health page.
const (
	Hanging     Fault = iota // no responses, not even of the health page, until the fault ends
	Slowed                   // each request takes Delay longer
	Failing                  // status 503 at once
	Dropping                 // the connection is closed without a response
	KillingSlow              // a request for SlowPath is executed and then dropped, as when a time limit kills its worker
	PageFailing              // only the health page has status 503
	PageSlow                 // only the health page takes Delay longer
	numberOfFaults
)

// The paths with a behaviour of their own. The health page is / or /health.
const (
	BadPath      = "/broken"   // is always dropped
	SlowPath     = "/slow"     // takes SlowWork longer
	DownloadPath = "/download" // sends a byte each second, and never ends
)

const (
	// Delay exceeds the usual timeout of a check.
	Delay = 4 * time.Second
	// SlowWork is the time for SlowPath.
	SlowWork = 3 * time.Second
	// NameField is the header field with the name of the server.
	NameField = "X-Served-By"

	switching = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n" // for the key in RFC 6455, section 1.3
)

// Config describes a server.
type Config struct {
	Name     string
	Work     time.Duration       // for one request
	Workers  int                 // the most requests that it works on at once
	Closes   bool                // each connection after one response, as gunicorn and uWSGI do by default
	Executed func(*http.Request) // is called when the work on a request begins, unless nil
}

// Server speaks HTTP/1.1, h2c and WebSocket. Its workers sleep. Like most servers, it completes a request even if its client has left.
type Server struct {
	config  Config
	workers chan struct{}

	mu      sync.Mutex // guards the following fields
	faults  [numberOfFaults]int
	thawed  chan struct{} // closed when it no longer hangs
	stop    func()
	stopped <-chan struct{} // closed by stop
}

// New returns a server that does not listen yet.
func New(config Config) *Server {
	if config.Executed == nil {
		config.Executed = func(*http.Request) {}
	}
	return &Server{config: config, workers: make(chan struct{}, config.Workers), stop: func() {}}
}

// Start serves on a listener until Stop is called.
func (s *Server) Start(ln net.Listener) {
	ctx, cancel := context.WithCancel(context.Background())
	server := &http.Server{Handler: s, BaseContext: func(net.Listener) context.Context { return ctx }, Protocols: new(http.Protocols)}
	server.SetKeepAlivesEnabled(!s.config.Closes)
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = ctx.Done()
	s.stop = func() {
		cancel()
		_ = server.Shutdown(ctx) // reports that it has not waited
		_ = ln.Close()           // in case Serve has not run yet
	}
	go func() { _ = server.Serve(ln) }()
}

// Stop closes the port, and ends WebSockets, downloads and hanging requests. Other requests are completed in the background.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
}

// Inject puts a fault in force until repair is called.
func (s *Server) Inject(f Fault) (repair func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[f]++
	if f == Hanging && s.faults[f] == 1 {
		s.thawed = make(chan struct{})
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.faults[f]--
		if f == Hanging && s.faults[f] == 0 {
			close(s.thawed)
		}
	}
}

func (s *Server) has(f Fault) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faults[f] > 0
}

// awaitThaw returns when the server does not hang. It aborts the request if the server stops first.
func (s *Server) awaitThaw() {
	s.mu.Lock()
	hangs, thawed, stopped := s.faults[Hanging] > 0, s.thawed, s.stopped
	s.mu.Unlock()
	if !hangs {
		return
	}
	select {
	case <-thawed:
	case <-stopped:
		panic(http.ErrAbortHandler)
	}
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.awaitThaw()
	w.Header().Set(NameField, s.config.Name)
	switch path := r.URL.Path; {
	case path == "/" || path == "/health":
		s.serveHealth(w)
		return
	case s.has(Dropping) || path == BadPath:
		s.config.Executed(r) // a proxy cannot know how far the server has got
		panic(http.ErrAbortHandler)
	case s.has(Failing):
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	case s.has(Slowed):
		time.Sleep(Delay)
	}
	s.execute(r)
	switch {
	case r.URL.Path == DownloadPath:
		s.serveDownload(w, r)
	case r.Header.Get("Upgrade") != "":
		serveWebSocket(w, r)
	}
}

func (s *Server) serveHealth(w http.ResponseWriter) {
	if s.has(PageSlow) {
		time.Sleep(Delay)
	}
	if s.has(PageFailing) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func (s *Server) execute(r *http.Request) {
	s.workers <- struct{}{}
	defer func() { <-s.workers }()
	s.config.Executed(r)
	time.Sleep(s.config.Work)
	if r.URL.Path != SlowPath {
		return
	}
	killed := s.has(KillingSlow)
	time.Sleep(SlowWork)
	if killed {
		panic(http.ErrAbortHandler)
	}
}

func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		s.awaitThaw()
		_, _ = w.Write([]byte{'.'}) // a failure ends the context
		_ = http.NewResponseController(w).Flush()
		select {
		case <-tick.C:
		case <-r.Context().Done():
			panic(http.ErrAbortHandler)
		}
	}
}

func serveWebSocket(w http.ResponseWriter, r *http.Request) {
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
