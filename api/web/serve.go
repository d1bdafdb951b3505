package web

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// retryInterval is the time between attempts to listen on an address.
	retryInterval = 2 * time.Second

	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	writeTimeout  = 30 * time.Second // renewed by the page's event stream
	idleTimeout   = 2 * time.Minute  // longer than the default scrape interval of Prometheus
	maxHeader     = 16 << 10         // bytes
)

// Run serves the addresses in o, or those of a later call of Use, until ctx ends. If it cannot listen on an address, it retries, and the
// daemon continues to work.
func (s *Site) Run(ctx context.Context, o httpconf.Options) {
	defer s.Monitor.Flush()
	var recording sync.WaitGroup
	defer recording.Wait()
	if s.trends != nil {
		recording.Go(func() { s.record(ctx) })
	}
	for {
		here, leave := context.WithCancel(ctx)
		var all sync.WaitGroup
		all.Go(func() { s.run(here, &o) })
		next := o
		for next.Equal(&o) && ctx.Err() == nil {
			select {
			case next = <-s.other:
			case <-ctx.Done():
			}
		}
		leave()
		all.Wait()
		if ctx.Err() != nil {
			return
		}
		o = next
	}
}

// Use changes the addresses of the site to those of o. It does not block, and must not be called concurrently.
func (s *Site) Use(o httpconf.Options) {
	select {
	case <-s.other: // replace a value that has not been received yet
	default:
	}
	s.other <- o
}

func (s *Site) run(ctx context.Context, o *httpconf.Options) {
	var all sync.WaitGroup
	defer all.Wait()
	s.feed.start(ctx, &all)
	if s.publicFeed != nil {
		s.publicFeed.start(ctx, &all)
	}
	s.inForce.Store(o)
	for _, a := range s.plain(o) {
		all.Go(func() { s.answer(ctx, a, o, nil) })
	}
	if o.TLS == nil {
		s.Monitor.SetReport(nil)
		return
	}
	keys := &keys{access.NewCredentials(filesOf(o.TLS))}
	all.Go(func() { keys.watch(ctx, s.Monitor) })
	for _, a := range o.TLS.Listen {
		all.Go(func() { s.answer(ctx, a, o, keys) })
	}
}

// answer serves one address; keys is nil without TLS.
func (s *Site) answer(ctx context.Context, a netip.AddrPort, o *httpconf.Options, keys *keys) {
	logged, fault := "", "cannot serve the page and metrics at "+a.String()+"; retrying"
	defer problem.DaemonFault.Log(s.Log, fault, nil)
	for {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", a.String())
		if err == nil {
			s.Log.Info("serving the page and metrics", "address", a.String(), "tls", keys != nil)
			logged = ""
			problem.DaemonFault.Log(s.Log, fault, nil)
			err = s.serve(ctx, l, o, keys)
		}
		if ctx.Err() != nil {
			return
		}
		if logged != err.Error() {
			logged = err.Error()
			if keys == nil && !o.Written {
				s.Log.Warn("cannot serve the page and metrics at the default address: set another one with http: listen, or disable it; retrying", "error", err)
			} else if errors.Is(err, syscall.EADDRNOTAVAIL) { // it may be a VIP that another director has
				problem.Remark.Log(s.Log, fault, err)
			} else {
				problem.DaemonFault.Log(s.Log, fault, err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryInterval):
		}
	}
}

func (s *Site) serve(ctx context.Context, l net.Listener, o *httpconf.Options, keys *keys) error {
	var b bound
	srv := &http.Server{
		Handler: s.handler(o, keys),
		ConnState: func(c net.Conn, state http.ConnState) {
			b.changed(c, state)
			if state == http.StateClosed {
				auditHandshake(s.Monitor, c)
			}
		},
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          log.New(io.Discard, "", 0), // handshakes that clients have aborted
		BaseContext:       func(net.Listener) context.Context { return ctx },
		Protocols:         new(http.Protocols),
	}
	srv.Protocols.SetHTTP1(true)
	done := make(chan struct{})
	go func() {
		defer close(done)
		<-ctx.Done()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if srv.Shutdown(ctx) != nil {
			srv.Close()
		}
	}()
	if keys != nil {
		l = tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: keys.config})
	}
	err := srv.Serve(l)
	if errors.Is(err, http.ErrServerClosed) {
		<-done
	}
	return err
}

// discard is the default logger.
var discard = slog.New(slog.DiscardHandler)
