//go:build kernel

package main

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// speakerSessions are the sessions of a speaker. They record the advertised routes, and whether the kernel had a real server for clients at that moment.
type speakerSessions struct {
	h *host

	mu        sync.Mutex // guards what follows
	withdraw  int        // updates without a route
	rejecting int        // updates with a route while the kernel rejected clients
	last      *speaker.Config
}

func (o *speakerSessions) Apply(_ context.Context, config *speaker.Config) error {
	list, err := o.h.k.Services(context.Background())
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last = config
	switch {
	case len(config.Routes) == 0:
		o.withdraw++
	case len(list) == 0 || len(list[0].Destinations) == 0 || list[0].Destinations[0].Weight == 0:
		o.rejecting++
	}
	return nil
}

func (o *speakerSessions) Peers(context.Context) ([]speaker.PeerStatus, error) { return nil, nil }

// advertised reports whether routers have the VIP, and resets the counts.
func (o *speakerSessions) advertised() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last != nil && len(o.last.Routes) > 0
}

// A VIP is advertised only after its first real server has passed its check: if the director is killed before that, it leaves a table that
// rejects clients. Afterwards, neither a kill nor a start changes the table, the VIP or the route.
//
//test:soak-host-kernel -kills 40 -one-in 1
func TestRestartWithRouters(t *testing.T) {
	for _, tc := range []struct{ name, cluster string }{
		{"standalone", ""},
		{"clustered", "cluster: {name: d1, key_file: key, lease: 1s, voters: [{name: d1, address: 192.0.2.2}]}\n"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := newHost(t)
			clustertest.WriteKey(t, filepath.Join(h.dir, "key"))
			socket := filepath.Join(h.dir, "speaker.sock")
			o := &speakerSessions{h: h}
			l, err := apisocket.Listen(socket)
			if err != nil {
				t.Fatal(err)
			}
			srv := &http.Server{Handler: speaker.NewServer(o, "test", slog.New(slog.DiscardHandler)).Handler()}
			go func() { _ = srv.Serve(l) }()
			t.Cleanup(func() { srv.Close() })
			h.write("director: {interface: eth0}\n" + tc.cluster + "bgp: {as: 65001, socket: " + socket + ", peers: [{address: 192.0.2.1, as: 65000}]}\n" +
				"vips: [{address: 198.51.100.10, announce: bgp}]\n" +
				"services: [{name: web, address: 198.51.100.10, port: 80, checks: [{type: tcp, path: rip, interval: 1s, timeout: 1s, fall: 20}], real_servers: [192.0.2.11]}]\n")
			start := func() *daemontest.Process { return h.start("--data-dir", h.dir+"/data").Ready() }
			weight := func() uint32 {
				list := h.services()
				if len(list) != 1 || len(list[0].Destinations) != 1 {
					return 0
				}
				return list[0].Destinations[0].Weight
			}

			// The real server does not respond yet, for longer than a director waits for unknown results.
			p := start()
			h.eventually("it gives orders for longer than it waits for checks", time.Minute, func() bool {
				o.mu.Lock()
				defer o.mu.Unlock()
				return o.withdraw > 3 || o.rejecting > 0
			})
			if o.advertised() || weight() != 0 {
				t.Errorf("VIP advertised: %t; weight %d", o.advertised(), weight())
			}
			serveAt(t, h, "192.0.2.11/24")
			h.eventually("routers know the VIP", time.Minute, o.advertised)

			o.mu.Lock()
			if o.rejecting > 0 {
				t.Errorf("%d times the VIP was advertised while the kernel rejected clients", o.rejecting)
			}
			o.withdraw = 0
			o.mu.Unlock()
			h.tap.count()
			h.k.Changes()
			for round := range *kills {
				p.Kill()
				if round%2 == 1 { // the next one is killed at a random moment of its start
					p = h.start("--data-dir", h.dir+"/data")
					time.Sleep(time.Duration(rand.IntN(1000)) * time.Millisecond)
					continue
				}
				o.mu.Lock()
				o.last = nil
				o.mu.Unlock()
				p = start()
				h.eventually("it gives orders again", time.Minute, o.advertised)
			}
			if c := h.k.Changes(); c.Lost || len(c.Removed) != 0 {
				t.Errorf("the VIP was removed in between: %+v", c)
			}
			o.mu.Lock()
			defer o.mu.Unlock()
			if n := h.tap.count(); n != 0 || o.withdraw != 0 || o.rejecting != 0 || weight() != 1 {
				t.Errorf("%d changes of the table, %d withdrawals, %d updates while the kernel rejected clients, weight %d", n, o.withdraw, o.rejecting, weight())
			}
		})
	}
}

// serveAt adds an address to the client's end of the cable, and accepts connections to its port 80.
func serveAt(t *testing.T, h *host, addr string) {
	t.Helper()
	a, err := netlink.ParseAddr(addr)
	if err != nil {
		t.Fatal(err)
	}
	if err := netns.Set(h.client); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := netns.Set(h.ns); err != nil {
			t.Fatal(err)
		}
	}()
	peer, err := netlink.LinkByName("peer0")
	if err != nil {
		t.Fatal(err)
	}
	if err := netlink.AddrAdd(peer, a); err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Addr: a.IP.String() + ":80"}
	l := nettest.Listen(t, "tcp4", srv.Addr)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { srv.Close() })
}
