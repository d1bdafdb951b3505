package proxy

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestRetryOn(t *testing.T) {
	t.Parallel()
	const get, end = "GET / HTTP/1.1\r\nHost: a\r\n", "\r\n"
	server := func(name, behaviour string) string {
		port := free(t)
		if behaviour == "closed" {
			return port
		}
		serveOn(t, port, func(w http.ResponseWriter, r *http.Request) {
			switch behaviour {
			case "hangs":
				<-r.Context().Done()
			case "dies":
				_ = r.Context().Value(http.ServerContextKey).(*http.Server).Close()
			case "hints":
				w.WriteHeader(http.StatusEarlyHints)
				w.WriteHeader(http.StatusServiceUnavailable)
			default:
				status, _ := strconv.Atoi(behaviour)
				w.WriteHeader(status)
			}
			fmt.Fprint(w, name)
		})
		return port
	}
	for _, row := range []struct{ keys, first, second, request, want string }{
		{"retry_on: 503", "503", "200", get + end, "200 second"},
		{"retry_on: 503", "503", "200", "OPTIONS / HTTP/1.0\r\nContent-Length: 0\r\n" + end, "200 second"},
		{"retry_on: 503", "503", "503", get + end, "503 second"},
		{"retry_on: 503", "503", "closed", get + end, "503"},
		{"retry_on: 502", "dies", "200", get + end, "200 second"},
		{"retry_on: 503", "dies", "200", get + end, "502"},
		{"retry_on: 503", "500", "200", get + end, "500 first"},
		{"retry_on: 503", "hints", "200", "GET / HTTP/1.0\r\n" + end, "503 first"},
		{"retry_on: 503", "503", "200", "DELETE / HTTP/1.0\r\n" + end, "503 first"},
		{"retry_on: 503", "503", "200", get + "Content-Length: 1\r\n\r\nx", "503 first"},
		{"retry_on: 503, sticky: true", "503", "200", get + "Cookie: lb_a=FIRST\r\n" + end, "503 first"},
		{"retry_on: 503, sticky: true", "503", "200", get + end, "200 second"},
		{"queue: 1", "503", "200", get + end, "503 first"},
		{"retry_on: 503, timeout: 50ms", "hangs", "200", get + end, "504"},
		{"retry_on: timeout, timeout: 1s", "hangs", "200", get + end, "200 second"},
		{"retry_on: timeout, timeout: 50ms", "hangs", "hangs", get + end, "504"},
		{"retry_on: timeout, timeout: 50ms", "hangs", "closed", get + end, "504"},
	} {
		for _, protocol := range []string{"http", "h2c"} {
			pool := fmt.Sprintf("{name: a, protocol: %s, %s, real_servers: ['127.0.0.1:%s', {address: '127.0.0.1:%s', backup: true}]}",
				protocol, row.keys, server("first", row.first), server("second", row.second))
			t.Run(protocol, func(t *testing.T) {
				p, at := oneLoop(t, "", pool, "{pool: a}")
				request := row.request
				if s := p.current().sessions[0]; s != nil {
					request = strings.Replace(request, "FIRST", s.values[0], 1)
				}
				if got := outcomeOn(sendRaw(t, at, request)); !strings.HasPrefix(got, row.want) {
					t.Errorf("%q: got %s", row, got)
				}
				polltest.Until(t, "everything is released", func() bool { return p.current().pools[0].Idle() && borrowedMemory(p) == 0 })
			})
		}
	}
}

func TestOnlyFailedRetriesUseUpTheBudget(t *testing.T) {
	t.Parallel()
	var received atomic.Int32
	server := func(serves string) string {
		return backend(t, func(w http.ResponseWriter, r *http.Request) {
			received.Add(1)
			if r.URL.Path != serves {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})
	}
	pool := fmt.Sprintf("{name: a, retry_on: 503, real_servers: ['127.0.0.1:%s', '127.0.0.1:%s']}", server("/one"), server(""))
	p, at := oneLoop(t, "", pool, "{pool: a}")
	c := nettest.Dial(t, at)
	for _, row := range [][2]string{{"/one", "200"}, {"/none", "503"}} {
		received.Store(0)
		for range 200 {
			if got := getOn(c, row[0]); !strings.HasPrefix(got, row[1]) {
				t.Fatalf("%s: got %s", row[0], got)
			}
		}
	}
	if n, s := received.Load(), p.Pools()[0].Servers; n != 260 || s[0].State != "up" || s[1].State != "up" {
		t.Errorf("200 requests became %d; servers: %+v", n, s)
	}
}

func TestRefusedRetryDoesNotReturnToTheFirstServer(t *testing.T) {
	t.Parallel()
	var received atomic.Int32
	first := backend(t, func(w http.ResponseWriter, _ *http.Request) {
		received.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	pool := fmt.Sprintf("{name: a, retry_on: 503, real_servers: ['127.0.0.1:%s', '127.0.0.1:%s']}", first, free(t))
	_, at := oneLoop(t, "", pool, "{pool: a}")
	for i := range 10 {
		got := getOn(nettest.Dial(t, at), "/")
		if n := received.Swap(0); n != 1 {
			t.Errorf("request %d reached the first server %d times, and got %s", i, n, got)
		}
	}
}
