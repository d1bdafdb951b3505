package speaker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// routerState records the configuration that routers would see.
type routerState struct {
	config atomic.Pointer[Config]
	fails  atomic.Int32 // number of next calls of Apply that fail
}

func (t *routerState) Apply(_ context.Context, o *Config) error {
	if t.fails.Add(-1) >= 0 {
		return errors.New("no answer")
	}
	t.config.Store(o)
	return nil
}

func (t *routerState) Peers(context.Context) ([]PeerStatus, error) { return nil, nil }

// A silent director first has no effect, as it may be restarting; then its host loses preference, and finally its routes.
func TestSilentDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var routers routerState
		srv := NewServer(&routers, "test", slog.New(slog.DiscardHandler))
		config, err := json.Marshal(&Config{AS: 65001, RouterID: netip.MustParseAddr("10.0.0.5"), Lifetime: 45, Routes: []Route{{Prefix: netip.MustParsePrefix("198.51.100.10/32")}}})
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // contact can be lost again after the director has returned
			w := httptest.NewRecorder()
			srv.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPut, Path, bytes.NewReader(config)))
			if w.Code != http.StatusOK {
				t.Fatal(w.Code, w.Body)
			}
			begin := time.Now()
			for _, step := range []struct {
				at        time.Duration
				routes    int
				abandoned bool
			}{{9 * time.Second, 1, false}, {11 * time.Second, 1, true}, {44 * time.Second, 1, true}, {46 * time.Second, 0, true}, {time.Hour, 0, true}} {
				time.Sleep(time.Until(begin.Add(step.at)))
				synctest.Wait()
				if o := routers.config.Load(); len(o.Routes) != step.routes || o.Abandoned() != step.abandoned {
					t.Errorf("after %s: %d routes, abandoned %t", step.at, len(o.Routes), o.Abandoned())
				}
			}
		}
	})
}

// A failed withdrawal is retried until it succeeds, as no director will repeat it.
func TestWithdrawalFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var routers routerState
		srv := NewServer(&routers, "test", slog.New(slog.DiscardHandler))
		srv.accept(t.Context(), &Config{Lifetime: 5, Routes: []Route{{Prefix: netip.MustParsePrefix("198.51.100.10/32")}}})
		routers.fails.Store(3)
		time.Sleep(7500 * time.Millisecond)
		if o := routers.config.Load(); len(o.Routes) != 1 {
			t.Fatalf("%d routes after three failures, want 1", len(o.Routes))
		}
		time.Sleep(time.Second)
		st, err := srv.status(t.Context())
		if o := routers.config.Load(); err != nil || len(o.Routes) != 0 || st.Error != "" {
			t.Errorf("%d routes a second later, want 0: %+v, %v", len(o.Routes), st, err)
		}
	})
}

func TestRoutesAreLoggedOnceApplied(t *testing.T) {
	var routers routerState
	var log bytes.Buffer
	srv := NewServer(&routers, "test", slog.New(slog.NewTextHandler(&log, nil)))
	routers.fails.Store(1)
	for attempt, want := range []int{0, 1, 1} {
		srv.apply(t.Context(), &Config{Routes: []Route{{Prefix: netip.MustParsePrefix("198.51.100.10/32")}}})
		if got := bytes.Count(log.Bytes(), []byte("advertising VIPs")); got != want {
			t.Fatalf("attempt %d: logged %d times, want %d:\n%s", attempt, got, want, &log)
		}
	}
}

// An error can concern a single router, while the others still get every change.
func TestRouteChangesAreLoggedDuringAFailure(t *testing.T) {
	var routers routerState
	var log bytes.Buffer
	srv := NewServer(&routers, "test", slog.New(slog.NewTextHandler(&log, nil)))
	routers.fails.Store(3)
	for _, prefix := range []string{"198.51.100.10/32", "198.51.100.11/32", "198.51.100.11/32"} {
		srv.apply(t.Context(), &Config{Routes: []Route{{Prefix: netip.MustParsePrefix(prefix)}}})
		if got := bytes.Count(log.Bytes(), []byte(prefix)); got != 1 {
			t.Fatalf("%s is logged %d times, want once:\n%s", prefix, got, &log)
		}
	}
}
