package check

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func file(t *testing.T, pools string) *distconf.File {
	t.Helper()
	f, err := distconf.Parse("f.yaml", []byte("listeners: [{address: 127.0.0.1, port: 80}]\npools: ["+pools+"]\nroutes: [{answer: 404}]"))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestServersGoDownAndComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var mu sync.Mutex
		bad, probes := map[string]bool{}, map[string]int{}
		c := New(ctx, func(_ context.Context, server netip.AddrPort, k *distconf.Check) error {
			mu.Lock()
			defer mu.Unlock()
			key := fmt.Sprintf("%s %s", server, k.Kind)
			if probes[key]++; bad[key] {
				return errors.New("bad")
			}
			return nil
		}, slog.New(slog.DiscardHandler))
		var reported []string
		set := func(pool, server int, up bool) {
			reported = append(reported, fmt.Sprintf("%d/%d %v", pool, server, up))
		}
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			slices.Sort(reported)
			if reported = slices.Compact(reported); !slices.Equal(reported, want) {
				t.Errorf("after %s: reported %q, want %q", time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)), reported, want)
			}
			reported = nil
		}
		change := func(key string, to bool) {
			mu.Lock()
			defer mu.Unlock()
			bad[key] = to
		}
		asked := func() map[string]int {
			mu.Lock()
			defer mu.Unlock()
			return maps.Clone(probes)
		}
		c.Use(file(t, "{name: a, port: 1, checks: [tcp, {type: http, port: 9}], real_servers: [10.0.0.1, 10.0.0.2]}, {name: b, port: 1, checks: [tcp], real_servers: [10.0.0.2]}, {name: c, port: 1, real_servers: [10.0.0.1]}"), set)
		expect("0/0 true", "0/1 true", "1/0 true")
		if got := asked(); len(got) != 4 {
			t.Errorf("%d targets, want 4: %v", len(got), got)
		}
		time.Sleep(3 * time.Second)
		expect()

		change("10.0.0.2:1 tcp", true)
		time.Sleep(2 * time.Second) // the next probe within 1.1 s, and two more in fast intervals
		expect("0/1 false", "1/0 false")
		change("10.0.0.2:9 http", true)
		time.Sleep(2 * time.Second)
		change("10.0.0.2:1 tcp", false)
		time.Sleep(2 * time.Second)
		expect("0/1 false", "1/0 true") // one check of it is still bad
		if got, want := c.Reasons(), map[[2]string]string{{"a", "10.0.0.2:1"}: "http: bad"}; !maps.Equal(got, want) {
			t.Errorf("reasons %q, want %q", got, want)
		}

		// The state survives a reload.
		c.Use(file(t, "{name: b, port: 1, checks: [tcp, {type: http, port: 9}], real_servers: [10.0.0.2]}"), set)
		expect("0/0 false")
		before := asked()["10.0.0.1:1 tcp"]
		time.Sleep(5 * time.Second)
		if n := asked()["10.0.0.1:1 tcp"]; n != before {
			t.Errorf("a removed server received %d more probes", n-before)
		}
		stop()
		c.Wait()
	})
}

// Servers on Unix sockets are probed by their path.
func TestUnixSocketsAreProbed(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	asked := make(chan string, 100)
	c := New(ctx, func(_ context.Context, server netip.AddrPort, k *distconf.Check) error {
		asked <- fmt.Sprintf("%v %s", server.IsValid(), k.Socket)
		return errors.New("bad")
	}, slog.New(slog.DiscardHandler))
	down := make(chan int, 100)
	c.Use(file(t, "{name: a, checks: [tcp], real_servers: [/run/a, unix:/run/b]}"), func(_, server int, up bool) {
		if !up {
			down <- server
		}
	})
	got := []string{<-asked, <-asked}
	if slices.Sort(got); !slices.Equal(got, []string{"false /run/a", "false /run/b"}) {
		t.Errorf("got %q", got)
	}
	if a, b := <-down, <-down; a+b != 1 {
		t.Errorf("got %d and %d, want both servers", a, b)
	}
	stop()
	c.Wait()
}

// Requests to a mistyped address hang until it is down, whereas one lost probe must not affect a server that has served.
func TestFirstFailureOfAddedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(t.Context(), func(context.Context, netip.AddrPort, *distconf.Check) error { return errors.New("no reply") },
			slog.New(slog.DiscardHandler))
		var down []int
		for _, pool := range []string{"real_servers: [10.0.0.1]", "checks: tcp, real_servers: [10.0.0.1, 10.0.0.2]"} {
			f, err := distconf.Parse("", []byte("{listeners: [{address: 0.0.0.0, port: 80}], routes: [{pool: a}], pools: [{name: a, port: 80, "+
				pool+"}]}"))
			if err != nil {
				t.Fatal(err)
			}
			c.Use(f, func(_, server int, _ bool) { down = append(down, server) })
			synctest.Wait()
		}
		if !slices.Equal(down, []int{1}) {
			t.Errorf("after one probe, the servers %v are down", down)
		}
	})
}

// With fail_closed, a server that is down ends the wait of all requests.
func TestFirstFailureAfterAnEmptyPool(t *testing.T) {
	for _, row := range []struct {
		failClosed, wasEmpty, down bool
	}{{true, true, false}, {true, false, true}, {false, true, true}} {
		synctest.Test(t, func(t *testing.T) {
			c := New(t.Context(), func(context.Context, netip.AddrPort, *distconf.Check) error { return errors.New("refused") },
				slog.New(slog.DiscardHandler))
			use := func(server string, empty bool) (down *bool) {
				f, err := distconf.Parse("", fmt.Appendf(nil, `{listeners: [{address: 0.0.0.0, port: 80}], routes: [{path: /a, pool: a}, {pool: b}],
					pools: [{name: a, checks: tcp, fail_closed: %t, real_servers: ['%s:80']}, {name: b, real_servers: ['10.0.0.9:80']}]}`,
					row.failClosed, server))
				if err != nil {
					t.Fatal(err)
				}
				if empty {
					f.Pools[0].Servers = nil
				}
				down = new(bool)
				c.Use(f, func(_, _ int, up bool) { *down = !up })
				synctest.Wait()
				return down
			}
			use("10.0.0.1", row.wasEmpty)
			if down := use("10.0.0.2", false); *down != row.down {
				t.Errorf("%+v: got %t after one probe", row, *down)
			}
		})
	}
}
