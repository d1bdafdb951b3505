package clienttable

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/ipvs"
)

const (
	heading = "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData\n"
	site    = `
vips: [192.0.2.10]
never_ban: [203.0.113.0/28]
services:
  - {name: web, address: 192.0.2.10, port: 80, scheduler: wrr, real_servers: [{name: web1, address: 10.0.0.11}]}
  - name: shop
    address: 192.0.2.10
    port: [443, 8000-8100]
    fwmark: 7
    persistence: {timeout: 5m, netmask: 24}
    real_servers: [{name: shop1, address: 10.0.0.12}]
  - {name: admin, address: 192.0.2.10, port: 81, clients: {allow: [10.0.0.0/8]}, real_servers: []}
  - {name: dns, address: 192.0.2.10, port: 53, protocol: udp, clients: {deny: [203.0.113.0/24]}, real_servers: []}`
	established = `TCP CB007107 B878 C000020A 0050 0A00000B 0050 ESTABLISHED     897
TCP CB007107 B879 C000020A 0050 0A00000B 0050 FIN_WAIT         97
TCP CB007107 B87A C000020A 1F41 0A00000C 1F41 ESTABLISHED     800
IP  CB007100 0000 00000007 0000 0A00000C 0000 ASSURED         290
IP  C6336400 0000 00000007 0000 0A00000C 0000 ASSURED         100
TCP CB007108 B878 C000020A 0050 0A00000B 0050 ESTABLISHED     897
TCP CB007107 B878 C0000263 0050 0A00000B 0050 ESTABLISHED     897
`
	halfOpen = "TCP C6336401 B878 C000020A 0050 0A00000B 0050 SYN_RECV         57\n"
)

// start returns the finder of a director of d1 and d2. It gets clients if it has a table.
func start(t *testing.T, net *clustertest.Network, name string, table func() io.Reader) (f *Finder) {
	file, err := spec.ParseSpec("", []byte(site))
	if err != nil {
		t.Fatal(err)
	}
	gossiptest.JoinWith(t, net, name, cluster.Director, func(n *cluster.Node) {
		f = New(Options{Node: n, Synced: true, Specification: func() *spec.Spec { return &file.Spec },
			Table:     newTable(func() (io.ReadCloser, error) { return io.NopCloser(table()), nil }),
			Receives:  func() func(*spec.Service) bool { return func(*spec.Service) bool { return table != nil } },
			Directors: func() []string { return []string{"d1", "d2"} },
			Peers:     func() []string { return []string{map[string]string{"d1": "d2", "d2": "d1"}[name]} },
			Services: func(context.Context) ([]ipvs.ServiceEntry, error) {
				return []ipvs.ServiceEntry{{Destinations: []ipvs.DestinationEntry{{Counts: ipvs.Counts{Inactive: 1_000_000}}}}}, nil
			}})
	}, gossiptest.Seeds(1)...)
	time.Sleep(3 * time.Second)
	return f
}

func tableOf(lines string) func() io.Reader {
	return func() io.Reader { return strings.NewReader(heading + lines) }
}

func TestStandbyExplainsAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(clustertest.Network)
		start(t, net, "d1", tableOf(established))
		r := start(t, net, "d2", nil).Client(t.Context(), netip.MustParseAddr("203.0.113.7"))
		const want = "[{shop shop1 10.0.0.12:8001 true wlc 1 0 0 290} {web web1 10.0.0.11:80 false wrr 1 0 1 897}] " +
			"[{admin invalid Prefix} {dns 203.0.113.0/24}] true map[]"
		if got := fmt.Sprint(r.Servers, r.Refusals, r.NeverBanned, r.Failed); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

func TestAnycastDirectorsCountEachConnectionOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(clustertest.Network)
		start(t, net, "d1", tableOf(established+halfOpen))
		top := start(t, net, "d2", tableOf(established+halfOpen)).Top(t.Context())
		const want = "{web {5 2} [{198.51.100.1/32 {2 2}} {203.0.113.7/32 {2 0}} {203.0.113.8/32 {1 0}}] " +
			"[{203.0.113.0/24 {3 0}} {198.51.100.0/24 {2 2}}]}"
		if len(top.Services) != 2 || fmt.Sprint(top.Services[0]) != want {
			t.Errorf("got  %v\nwant %s", top.Services, want)
		}
	})
}

// slowTable is an endless table with a hundred entries in each second.
type slowTable struct{}

func (slowTable) Read(b []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return copy(b, halfOpen), nil
}

func TestLargeTableIsSampled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := start(t, new(clustertest.Network), "d1", func() io.Reader { return io.MultiReader(strings.NewReader(heading), slowTable{}) })
		began, second := time.Now(), make(chan *api.TopClients)
		go func() { second <- d.Top(t.Context()) }()
		for _, top := range []*api.TopClients{d.Top(t.Context()), <-second} {
			if !top.Sampled || top.Services[0].HalfOpen < 999_000 || top.Failed["d2"] == "" {
				t.Errorf("got %+v", top)
			}
		}
		if took := time.Since(began); took < 2*readLimit {
			t.Errorf("two readings have overlapped: they took %s", took)
		}
	})
}

func TestBusyClientIsFoundAmongForgedOnes(t *testing.T) {
	counts, svc, busy := newTally(), &spec.Service{Name: "web"}, netip.MustParseAddr("203.0.113.7")
	for i := range 3 * maxCounters {
		client := netip.AddrFrom4([4]byte{byte(1 + i>>16), byte(i >> 8), byte(i), 1})
		if i%1000 == 999 {
			client = busy
		}
		counts.add(svc, &ipvs.Connection{Client: netip.AddrPortFrom(client, 1024)})
	}
	first := counts.result(1)[0].Addresses[0]
	if first.Prefix.Addr() != busy || first.Connections != 3*maxCounters/1000 || len(counts.addresses) > maxCounters {
		t.Errorf("got %v from %d counters", first, len(counts.addresses))
	}
}
