package director

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/director/internal/reach"
	"github.com/drover-lb/drover/internal/gossip"
)

// newServing adds the anycast VIPs of a file and a kernel to a director of [withPeer].
func newServing(t *testing.T, d *Director, text string) *kerneltest.Kernel {
	t.Helper()
	f, err := spec.Parse("director.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	d.log, d.events, d.unannounced = slog.New(slog.DiscardHandler), func(Event) {}, make(chan struct{}, 1)
	d.Members = &Members{node: d.Node, events: d.events}
	d.Specification = newSpecification(d.Settings, f, "director.yaml", d.log, d.events, d.peers)
	d.Specification.roles = d.Roles
	d.reach, d.custody = new(reach.Checker), newCustody(d)
	engine, k := health.New(health.Options{}), kerneltest.New("lo", "eth0")
	d.sharing = &sharing{log: d.log, peers: d.peers, health: engine, spec: d.spec, roles: d.Roles, changed: make(chan struct{}, 1)}
	hides := func(a netip.Addr) bool { return d.anycast.isHidden(a) }
	if d.Controller, err = controller.New(controller.Options{Kernel: k, Roles: map[string]controller.Role{}, Leading: "default", Hides: hides, Health: engine}, f, "director.yaml"); err != nil {
		t.Fatal(err)
	}
	d.anycast = newAnycast(d, k, engine)
	go func() { _ = d.Controller.Run(t.Context()) }()
	<-d.Controller.Ready()
	return k
}

const announcedByOthers = `
director: {interface: lo}
vips: [{address: 198.51.100.10, announce: none}]
services: [{address: 198.51.100.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12]}]
`

// A director that starts while most voters are down serves the anycast VIPs, because it may be the only one left.
func TestStartWithoutMajority(t *testing.T) {
	withPeer(t, func(t *testing.T, d *Director, _ func(gossip.Director), leave func()) {
		newServing(t, d, announcedByOthers)
		leave()
		for range 2 * joinTimeout / evaluateInterval {
			d.anycast.evaluate(t.Context())
			time.Sleep(evaluateInterval)
		}
		r := d.anycast.routing("")
		if !slices.Equal(r.VIPs, []netip.Addr{netip.MustParseAddr("198.51.100.10")}) ||
			!strings.HasSuffix(r.Behind, " reaches only 1 of 3 voters and may miss decisions of the active director") {
			t.Errorf("%+v", r)
		}
	})
}
