package apiserver_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/conformancetest"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

const conformingSite = `vips: [{address: 192.0.2.10, interface: eth0}]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    min_servers: 1
    real_servers: [{name: web1, address: 10.0.0.11}, {name: both, address: 10.0.0.12}]
  - name: db
    address: 192.0.2.10
    port: 5432
    real_servers: [{name: db1, address: 10.0.0.21}, {name: both, address: 10.0.0.12}]
`

//test:heavy
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	t.Parallel()
	conformancetest.Run(t, map[string]func(*testing.T) *conformancetest.Daemon{
		"standalone": func(t *testing.T) *conformancetest.Daemon {
			k := kerneltest.New("lo", "eth0")
			return conforming(t, apiserver.RunningOn(t, t.TempDir(), "director: {socket: \"\"}\n"+conformingSite, k), k)
		},
		"standby": func(t *testing.T) *conformancetest.Daemon {
			_, standby, k := startCluster(t, conformingSite, "5s") // a stall must not make the other kernel the active one
			return conforming(t, standby, k)
		},
	})
}

// startCluster runs two directors with a specification. k is the kernel of the active one.
func startCluster(t *testing.T, text, lease string) (active, standby *apiserver.Server, k *kerneltest.Kernel) {
	voters := fmt.Sprintf(`[{name: d0, address: "%s"}, {name: d1, address: "%s"}]`,
		nettest.Free(t), nettest.Free(t))
	key := t.TempDir() + "/key"
	clustertest.WriteKey(t, key)
	var servers [2]*apiserver.Server
	var kernels [2]*kerneltest.Kernel
	for i := range servers {
		kernels[i] = kerneltest.New("lo", "eth0")
		own := fmt.Sprintf("director: {socket: \"\"}\ncluster: {name: d%d, key_file: %s, lease: %s, voters: %s}\n", i, key, lease, voters)
		servers[i] = apiserver.RunningOn(t, t.TempDir(), own, kernels[i])
	}
	polltest.Until(t, "the specification is applied", func() bool {
		_, err := servers[0].Change(t.Context(), admin.Change{Content: text}, "")
		if e, ok := errors.AsType[*admin.Error](err); ok && e.Status < http.StatusInternalServerError {
			t.Fatal(err)
		}
		return err == nil
	})
	c, err := servers[0].View.LocalCluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if c.Groups[0].Active == c.Node {
		return servers[0], servers[1], kernels[0]
	}
	return servers[1], servers[0], kernels[1]
}

// conforming serves the API of a director. k is the kernel that has the connections.
func conforming(t *testing.T, s *apiserver.Server, k *kerneltest.Kernel) *conformancetest.Daemon {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	monitoring := s.Monitoring(prometheus.NewRegistry())
	site := serveSite(t, dir, s, monitoring, log)
	h := s.Handler(monitoring, func(string) (string, error) { return site.plain, nil })
	runtest.Start(t, func(ctx context.Context) { apisocket.ServeSocket(ctx, dir+"/s", log, h)() })
	set := func(active uint32) {
		k.SetCounts(ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: netip.MustParseAddr("192.0.2.10"), Port: 80},
			ipvs.DestKey{Addr: netip.MustParseAddr("10.0.0.11"), Port: 80}, ipvs.Counts{Active: active})
	}
	return &conformancetest.Daemon{Socket: dir + "/s", URL: site.url, CAFile: site.ca, Connect: func() func() {
		set(1)
		return func() { set(0) }
	}}
}

// The director that receives a drain has one event with its message, whichever role it has by the time the change is made.
func TestEachDrainHasOneEvent(t *testing.T) {
	t.Parallel()
	first, second, _ := startCluster(t, conformingSite, "2s")
	for i, s := range []*apiserver.Server{first, second, second, first, first, second} {
		var handover sync.WaitGroup
		if i >= 2 {
			handover.Go(func() { _ = s.Handover(t.Context(), gossip.Handover{}) }) // it only has to disturb the drain
		}
		q := admin.Drain{End: i%2 == 1, ServerDrain: admin.ServerDrain{Server: "both"}}
		q.What = fmt.Sprintf("ticket-%d", i)
		var out *admin.Changed
		polltest.Until(t, "the drain is stored", func() bool {
			var err error
			out, err = s.Drain(t.Context(), q)
			return err == nil
		})
		handover.Wait()
		events := slices.DeleteFunc(s.Events(), func(e admin.Event) bool { return !strings.Contains(e.Text, q.What) })
		if !out.Unchanged && len(events) != 1 { // unchanged: an attempt with an unknown outcome has made it
			t.Errorf("%s has the events %+v, want one", q.What, events)
		}
	}
}

// Parallel drains and undrains through both directors wait for each other, and none is lost.
//
//test:soak-cluster
func TestParallelDrains(t *testing.T) {
	t.Parallel()
	servers := 100
	if testing.Short() {
		servers = 20
	}
	text := "vips: [{address: 192.0.2.10, interface: eth0}]\nservices:\n" +
		"  - name: web\n    address: 192.0.2.10\n    port: 80\n    real_servers:\n"
	for i := range servers {
		text += fmt.Sprintf("      - 10.0.1.%d\n", i+1)
	}
	active, standby, _ := startCluster(t, text, "2s")
	for _, tc := range []struct {
		end    bool
		drains int
	}{{false, servers}, {true, 0}} {
		var all sync.WaitGroup
		for i := range servers {
			all.Go(func() {
				q := admin.Drain{End: tc.end, ServerDrain: admin.ServerDrain{Server: fmt.Sprintf("10.0.1.%d", i+1)}}
				for {
					out, err := []*apiserver.Server{active, standby}[i%2].Drain(t.Context(), q)
					if e, ok := errors.AsType[*admin.Error](err); ok && e.Repeatable() { // only on a slow machine
						continue
					}
					if err != nil || out.Unchanged {
						t.Errorf("%+v: %+v, %v", q, out, err)
					}
					return
				}
			})
		}
		all.Wait()
		if got := strings.Count(active.Document().Content, "drain:"); got != tc.drains {
			t.Errorf("the specification has %d drains, want %d", got, tc.drains)
		}
	}
}
