package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// TestReloadsAndShutdownLoseNoRequest has clients send requests continuously during reloads and during the shutdown. Their connections may
// be closed after a response, but no request may be lost.
func TestReloadsAndShutdownLoseNoRequest(t *testing.T) {
	t.Parallel()
	file := func(at, port string) string {
		_, own, _ := net.SplitHostPort(at)
		return strings.ReplaceAll(fmt.Sprintf(onePool, "auto", "http", port), "PORT", own)
	}
	named := func(name string) string {
		return backend(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, name) })
	}
	a, b := named("a"), named("b")
	at := nettest.Free(t).String()
	p, err := New(parse(t, file(at, a)), nil, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()

	var fromA, fromB atomic.Int64
	var clients sync.WaitGroup
	for range 16 {
		clients.Go(func() {
			for {
				c, err := dial(at)
				if err != nil {
					if ctx.Err() == nil {
						t.Errorf("no connection before the shutdown: %v", err)
					}
					return
				}
				br := bufio.NewReader(c)
				for last := false; !last; {
					io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
					res, err := http.ReadResponse(br, nil)
					if err != nil {
						t.Errorf("a request was lost: %v", err)
						break
					}
					name, err := io.ReadAll(res.Body)
					switch {
					case err != nil || res.StatusCode != 200:
						t.Errorf("got %d %q and %v", res.StatusCode, name, err)
					case string(name) == "a":
						fromA.Add(1)
					default:
						fromB.Add(1)
					}
					last = res.Close
				}
				c.Close()
			}
		})
	}
	for i := range 40 {
		before := [2]int64{fromA.Load(), fromB.Load()}
		if err := p.Reload(parse(t, file(at, []string{b, a}[i%2]))); err != nil {
			t.Fatal(err)
		}
		// Each configuration must serve at least some requests.
		polltest.Until(t, fmt.Sprintf("the configuration of reload %d is in effect", i+1), func() bool {
			return [2]int64{fromA.Load(), fromB.Load()}[(i+1)%2] >= before[(i+1)%2]+5
		})
	}
	stop()
	clients.Wait()
	awaitEnd(t, ended, 20*time.Second)
}

// A distributor in a cluster may start before it has received its listeners.
func TestStartWithoutListeners(t *testing.T) {
	f := parse(t, `{distributor: {threads: 1, socket: ""}, listeners: [{address: 127.0.0.1, port: 1}], routes: [{answer: 204}]}`)
	f.Listeners[0].Address = nettest.Free(t)
	empty := *f
	empty.Listeners, empty.Routes = nil, nil
	p, err := New(&empty, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	runtest.Start(t, p.Run)
	for _, next := range []*distconf.File{f, &empty, f} {
		if err := p.Reload(next); err != nil {
			t.Fatal(err)
		}
	}
	res, err := http.Get("http://" + f.Listeners[0].Address.String())
	if err != nil {
		t.Fatal(err)
	}
	if res.Body.Close(); res.StatusCode != 204 {
		t.Errorf("got %d, want 204", res.StatusCode)
	}
}

// A request that is active during a reload is counted like any other.
func TestRequestsAreCountedOverReloads(t *testing.T) {
	t.Parallel()
	arrived, rest := make(chan struct{}), make(chan struct{})
	port := backend(t, func(http.ResponseWriter, *http.Request) {
		close(arrived)
		<-rest
	})
	file := fmt.Sprintf(onePool, "auto", "http", port)
	p, at := serve(t, file)
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	<-arrived
	_, own, _ := net.SplitHostPort(at)
	if err := p.Reload(parse(t, strings.ReplaceAll(file, "PORT", own))); err != nil {
		t.Fatal(err)
	}
	for _, w := range p.workers { // wait until each event loop has applied the configuration
		taken := make(chan struct{})
		w.Do(func() { close(taken) })
		<-taken
	}
	close(rest)
	if res, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || res.StatusCode != 200 {
		t.Fatalf("got %v, %v", res, err)
	}
	if r := p.Stats().Read(); r.Routes[0].Classes[2] != 1 || r.Pools[0].Classes[2] != 1 {
		t.Errorf("the route has counted %v, the pool %v", r.Routes[0].Classes, r.Pools[0].Classes)
	}
}
