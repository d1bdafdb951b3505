package director

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/gossip/gossiptest"
)

// activeRecall returns the recall of an active director.
func activeRecall(n *cluster.Node) *recall {
	o, log, events := &settings.Options{Groups: []string{"default"}}, slog.New(slog.DiscardHandler), func(Event) {}
	p := &peers{node: n, o: o}
	r := &recall{log: log, events: events, peers: p, spec: newSpecification(o, &spec.File{}, "", log, events, p), roles: newRoles(o, log, events, p)}
	r.roles.groups["default"].set(election.RoleChange{Group: "default", Role: election.Active})
	return r
}

// Ended connections are reported to the kernel once, even if no real server has any connection.
func TestRecallWithoutConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		var ended []int
		r := activeRecall(d1)
		r.adopt = func(_ context.Context, list []controller.ServerConnection) (int, error) {
			ended = append(ended, len(list))
			return 0, nil
		}
		r.run(t.Context(), "default")
		if !slices.Equal(ended, []int{0}) {
			t.Errorf("reported: %d", ended)
		}
	})
}

// Each real server is asked until it responds, and one that does not respond hardly delays the others.
func TestAskConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		seed := d1.Address().String()
		conn := gossip.Connection{Client: netip.MustParseAddrPort("198.51.100.7:40000"), Virtual: netip.MustParseAddrPort("192.0.2.10:80"), Closed: true, HeardMS: 1500}
		var good, late, refusing atomic.Int32
		serve := func(name string, asked *atomic.Int32, f func(ctx context.Context) error) {
			n, _ := gossiptest.JoinWith(t, &net, name, cluster.RealServer, func(n *cluster.Node) {
				n.HandleRequest(gossip.KindRecall, func(ctx context.Context, from string, request []byte) ([]byte, error) {
					if from != "d1" || string(request) != `{"vips":["192.0.2.10"]}` {
						t.Errorf("%s is asked %q by %s", name, request, from)
					}
					asked.Add(1)
					if err := f(ctx); err != nil {
						return nil, err
					}
					return json.Marshal(gossip.Recalled{Connections: []gossip.Connection{conn}})
				})
			}, seed)
			if err := gossip.Publish(n, gossip.AgentRecord, gossip.Agent{Address: netip.MustParseAddr("10.0.0.11"), VIPs: []gossip.AgentVIP{{Address: netip.MustParseAddr("192.0.2.10")}}}); err != nil {
				t.Fatal(err)
			}
		}
		serve("good", &good, func(context.Context) error { return nil })
		serve("late", &late, func(ctx context.Context) error {
			if late.Load() == 1 {
				<-ctx.Done()
				return ctx.Err()
			}
			return nil
		})
		serve("refusing", &refusing, func(context.Context) error { return errors.New("no") })
		time.Sleep(10 * time.Second) // the gossip settles

		r := &recall{peers: &peers{node: d1}, log: slog.New(slog.DiscardHandler)}
		answered := make(map[string]bool)
		for round, want := range [][4]int32{{1, 1, 1, 1}, {1, 1, 2, 2}, {0, 1, 2, 3}} { // connections, and the number of requests to each
			began := time.Now()
			list, _ := r.askConnections(t.Context(), []netip.Addr{conn.Virtual.Addr()}, answered, recallTimeout)
			if took := time.Since(began); took > recallTimeout {
				t.Errorf("round %d took %s", round, took)
			}
			if got := [4]int32{int32(len(list)), good.Load(), late.Load(), refusing.Load()}; got != want {
				t.Errorf("round %d: %d, want %d", round, got, want)
			}
			for _, c := range list {
				if c.Client != conn.Client || c.Virtual != conn.Virtual || c.Server != netip.MustParseAddr("10.0.0.11") || !c.Closed || c.Heard != 1500*time.Millisecond {
					t.Errorf("round %d: %+v", round, c)
				}
			}
		}
	})
}

// The director asks for ended connections once all connections synchronised by the previous director have been idle for more than a second. A real server
// with an incomplete list is ignored, and one that responds late is not.
func TestRecallEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		vip := netip.MustParseAddr("192.0.2.10")
		serve := func(name, address string, failures int, answer gossip.Recalled) {
			n, _ := gossiptest.JoinWith(t, &net, name, cluster.RealServer, func(n *cluster.Node) {
				n.HandleRequest(gossip.KindRecall, func(context.Context, string, []byte) ([]byte, error) {
					if failures--; failures >= 0 {
						return nil, errors.New("not yet")
					}
					return json.Marshal(answer)
				})
			}, d1.Address().String())
			if err := gossip.Publish(n, gossip.AgentRecord, gossip.Agent{Address: netip.MustParseAddr(address), VIPs: []gossip.AgentVIP{{Address: vip}}}); err != nil {
				t.Fatal(err)
			}
		}
		conn := gossip.Connection{Client: netip.MustParseAddrPort("198.51.100.7:40000"), Virtual: netip.AddrPortFrom(vip, 80)}
		serve("web1", "10.0.0.11", 0, gossip.Recalled{Connections: []gossip.Connection{conn}})
		serve("web2", "10.0.0.12", 2, gossip.Recalled{})
		serve("web3", "10.0.0.13", 0, gossip.Recalled{Connections: []gossip.Connection{conn}, More: 1})
		time.Sleep(10 * time.Second) // the gossip settles

		began := time.Now()
		var results []string
		r := activeRecall(d1)
		r.ended = func(_ context.Context, q controller.Asked, list []controller.ServerConnection) (int, error) {
			if q.When.Sub(began) < endedDelay || time.Since(q.When) > recallTimeout {
				t.Errorf("asked after %s, reported %s later", q.When.Sub(began), time.Since(q.When))
			}
			results = append(results, fmt.Sprint(q.Servers, len(list)))
			return 0, nil
		}
		r.removeEnded(t.Context(), "default")
		if want := []string{"[10.0.0.11] 2", "[10.0.0.12] 0"}; !slices.Equal(results, want) {
			t.Errorf("%q, want %q", results, want)
		}
	})
}

// A busy real server that needs longer than the first timeout still has its connections recovered, and one that never responds is logged.
func TestRecallFromBusyServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		d1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		vip := netip.MustParseAddr("192.0.2.10")
		conn := gossip.Connection{Client: netip.MustParseAddrPort("198.51.100.7:40000"), Virtual: netip.AddrPortFrom(vip, 80)}
		for name, delay := range map[string]time.Duration{"busy": 3 * recallTimeout, "hung": time.Hour} {
			n, _ := gossiptest.JoinWith(t, &net, name, cluster.RealServer, func(n *cluster.Node) {
				n.HandleRequest(gossip.KindRecall, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
					select {
					case <-time.After(delay):
						return json.Marshal(gossip.Recalled{Connections: []gossip.Connection{conn}})
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				})
			}, d1.Address().String())
			agent := gossip.Agent{Address: netip.MustParseAddr("10.0.0.11"), VIPs: []gossip.AgentVIP{{Address: vip}}}
			if err := gossip.Publish(n, gossip.AgentRecord, agent); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second) // the gossip settles

		var log strings.Builder
		r, adopted := activeRecall(d1), 0
		r.log = slog.New(slog.NewTextHandler(&log, nil))
		r.adopt = func(_ context.Context, list []controller.ServerConnection) (int, error) {
			adopted += len(list)
			return len(list), nil
		}
		r.run(t.Context(), "default")
		if adopted != 1 || !strings.Contains(log.String(), "servers=1 first=hung") {
			t.Errorf("adopted %d connections, want 1; log: %s", adopted, log.String())
		}
	})
}
