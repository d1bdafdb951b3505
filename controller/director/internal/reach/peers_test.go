package reach

import (
	"context"
	"encoding/json"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/ipvs"
)

// peer is another director: the number of servers in its announcement, and its response to a request.
type peer struct {
	announced int
	respond   func(context.Context) ([]byte, error)
}

func reaches(n int) func(context.Context) ([]byte, error) {
	return func(context.Context) ([]byte, error) { return json.Marshal(gossip.Reach{Asked: 3, Reached: n}) }
}

func silent(ctx context.Context) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// runIsolated starts a Checker that reaches no server. The result replaces its peers, and returns its report after several rounds.
func runIsolated(t *testing.T) func(map[string]peer) string {
	var (
		mu    sync.Mutex
		peers map[string]peer
		why   string
	)
	server := spec.RealServer{Destination: ipvs.Destination{DestKey: ipvs.DestKey{Addr: netip.MustParseAddr("192.0.2.11"), Port: 80}}}
	s := &spec.Spec{Services: []spec.Service{{RealServers: []spec.RealServer{server}}}}
	go New(Options{
		Spec: func() *spec.Spec { return s }, Offline: true, Changed: func() {},
		Others: func() map[string]gossip.Director {
			mu.Lock()
			defer mu.Unlock()
			out := make(map[string]gossip.Director)
			for name, p := range peers {
				out[name] = gossip.Director{Reach: &gossip.Reach{Asked: 3, Reached: p.announced}}
			}
			return out
		},
		Request: func(ctx context.Context, to string, _ byte, _ []byte) ([]byte, error) {
			mu.Lock()
			p := peers[to]
			mu.Unlock()
			return p.respond(ctx)
		},
		Report: func(text string) {
			mu.Lock()
			defer mu.Unlock()
			why = text
		},
	}).Run(t.Context())
	return func(next map[string]peer) string {
		mu.Lock()
		peers = next
		mu.Unlock()
		time.Sleep(5*reachInterval + time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		return why
	}
}

const yieldsToD2 = "none of 1 real servers can be reached, and d2 reaches 2 of 3"

func TestYieldsOnlyAfterConfirmation(t *testing.T) {
	for _, row := range []struct {
		name  string
		peers map[string]peer
		want  string
	}{
		{"no peer", nil, ""},
		{"peer reaches none", map[string]peer{"d2": {0, reaches(0)}}, ""},
		{"peer reaches two", map[string]peer{"d2": {2, reaches(2)}}, yieldsToD2},
		{"peer has died since its announcement", map[string]peer{"d2": {2, silent}}, ""},
		{"peer has lost the servers since its announcement", map[string]peer{"d2": {2, reaches(0)}}, ""},
		{"dead peer and working peer", map[string]peer{"d0": {3, silent}, "d2": {2, reaches(2)}}, yieldsToD2},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := runIsolated(t)(row.peers); got != row.want {
					t.Errorf("got %q, want %q", got, row.want)
				}
			})
		})
	}
}

func TestYieldsWhileAnnouncementLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reportWith := runIsolated(t)
		for _, step := range []struct {
			name  string
			peers map[string]peer
			want  string
		}{
			{"confirmed", map[string]peer{"d2": {2, reaches(2)}}, yieldsToD2},
			{"requests are lost", map[string]peer{"d2": {2, silent}}, yieldsToD2},
			{"peer announces none", map[string]peer{"d2": {0, silent}}, ""},
			{"confirmed again", map[string]peer{"d2": {2, reaches(2)}}, yieldsToD2},
			{"peer has left", nil, ""},
		} {
			if got := reportWith(step.peers); got != step.want {
				t.Errorf("%s: got %q, want %q", step.name, got, step.want)
			}
		}
	})
}
