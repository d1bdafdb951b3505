package notify

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// funcSender is a sender with the result of f.
type funcSender struct{ f func(*Event) error }

func (p *funcSender) most() int                                   { return 1 }
func (p *funcSender) reply() string                               { return "" }
func (p *funcSender) send(_ context.Context, list []*Event) error { return p.f(list[0]) }

// running returns a notifier with sinks that subscribe to all events.
func running(t *testing.T, o Options, f func(*Event) error, names ...string) (n *Notifier, stop func()) {
	t.Helper()
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	n.sender = func(*notifyconf.Sink) sender { return &funcSender{f} }
	var list []notifyconf.Sink
	for _, name := range names {
		list = append(list, notifyconf.Sink{Name: name, Events: notifyconf.Kinds, Timeout: time.Second, RetryFor: time.Hour,
			Script: &notifyconf.Script{}})
	}
	n.Set(list)
	return n, runtest.Start(t, n.Run)
}

// A sink that has rejected an event receives the next one, even during a shutdown.
func TestStopAfterRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, stop := running(t, Options{}, func(e *Event) error {
			if e.Kind == notifyconf.Health {
				return &rejectedError{errors.New("400")}
			}
			time.Sleep(100 * time.Millisecond)
			return nil
		}, "a")
		n.Add(Event{ID: "x", Time: time.Now(), Kind: notifyconf.Health})
		time.Sleep(time.Minute)
		n.Add(Event{ID: "y", Time: time.Now(), Kind: notifyconf.Role})
		n.Add(Event{ID: "z", Time: time.Now(), Kind: notifyconf.Role})
		stop()
		if st := n.Status()[0]; st.Sent != 2 || st.Dropped != 1 {
			t.Errorf("%+v", st)
		}
	})
}

// Two failing sinks that receive events about each other do not cause an endless loop.
func TestNoLoopOfProblemReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var troubles, tries atomic.Int64
		var n *Notifier
		o := Options{Trouble: func(_ slog.Level, name, text string) {
			if troubles.Add(1) < 1000 {
				n.Add(Event{ID: text, Time: time.Now(), Kind: notifyconf.Notify, Sink: name, Text: text})
			}
		}}
		n, stop := running(t, o, func(*Event) error {
			if tries.Add(1)%2 == 0 {
				return nil
			}
			return &rejectedError{errors.New("404")} // one of two back ends
		}, "a", "b")
		n.Add(Event{ID: "x", Time: time.Now(), Kind: notifyconf.Role})
		time.Sleep(10 * time.Minute)
		if got := troubles.Load(); got == 0 || got > 4*11 {
			t.Errorf("%d events in ten minutes, from %d attempts", got, tries.Load())
		}
		stop()
	})
}

// A connection that was dropped silently, for example after a firewall failover, is not reused.
func TestDeadConnection(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	srv.EnableHTTP2 = true
	srv.StartTLS()
	defer srv.Close()
	var conns atomic.Int64
	var dead atomic.Bool
	l := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		first := conns.Add(1) == 1
		b, err := net.Dial("tcp", srv.Listener.Addr().String())
		if err != nil {
			return
		}
		pass := func(to, from net.Conn) {
			defer to.Close()
			buf := make([]byte, 4096)
			for {
				n, err := from.Read(buf)
				if err != nil {
					return
				}
				if first && dead.Load() {
					continue // dropped silently
				}
				if _, err := to.Write(buf[:n]); err != nil {
					return
				}
			}
		}
		go pass(b, c)
		pass(c, b)
	})
	cert, _ := certtest.PEM(&srv.TLS.Certificates[0])
	ca := filetest.Temp(t, "ca.pem", cert)
	w := newWebhook(&notifyconf.Webhook{URL: "https://" + l.Addr().String() + "/", CA: ca}, "x")
	list := []*Event{{ID: "1", Kind: notifyconf.Role, Time: time.Now()}}
	if err := try(t.Context(), 10*time.Second, w, list); err != nil {
		t.Fatal(err)
	}
	dead.Store(true)
	if err := try(t.Context(), 200*time.Millisecond, w, list); err == nil {
		t.Error("accepted over a dead connection")
	}
	if err := try(t.Context(), 10*time.Second, w, list); err != nil || conns.Load() != 2 {
		t.Errorf("after that: %v, %d connections", err, conns.Load())
	}
}
