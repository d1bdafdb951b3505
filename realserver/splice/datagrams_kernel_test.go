//go:build kernel

package splice

import (
	"flag"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

var seed = flag.Uint64("seed", 1, "for the faults of datagrams")

// simulation runs both roles with their real tables and programs, on a simulated clock and network. The director is on the server's host,
// so the client's packets pass the server's filter first.
type simulation struct {
	*connection // the addresses, and the server's host
	front       *host
	forwarder   *forwarder
	random      *rand.Rand
	ms          int
	events      map[int][]func() // by ms

	begun, spliced, completed int
}

func (s *simulation) now() time.Time         { return time.UnixMilli(int64(s.ms)) }
func (s *simulation) after(ms int, f func()) { s.events[s.ms+1+ms] = append(s.events[s.ms+1+ms], f) }

// lossy returns a function that drops a tenth of the datagrams, repeats a fifth, and delays them by up to 20 s.
func (s *simulation) lossy(from string, handle func(string, []directreturn.Message, time.Time)) func(string, ...directreturn.Message) {
	return func(_ string, list ...directreturn.Message) {
		for range [...]int{0, 1, 1, 1, 1, 1, 1, 1, 2, 3}[s.random.IntN(10)] {
			limit := [...]int{5, 5, 5, 5, 5, 5, 30, 200, 2000, 20_000}[s.random.IntN(10)]
			if len(list) > 0 {
				s.after(s.random.IntN(limit), func() { handle(from, list, s.now()) })
			}
		}
	}
}

// pass runs a program, and fails unless it returns the action, and translates the segment or not.
func (s *simulation) pass(p *ebpf.Program, in segment, action int32, translated bool) {
	s.t.Helper()
	frame := s.link(s.packet(in))
	if r := filtertest.Run(s.t, p, frame, 0); r.Action != action || (string(r.Frame) != string(frame)) != translated {
		s.t.Fatalf("seed %d, after %d ms: action %d for %+v, want %d and translated %t", *seed, s.ms, r.Action, in, action, translated)
	}
}

// visit makes a connection, and then the next ones from the same port at once.
func (s *simulation) visit(client netip.AddrPort, left int) {
	const size, unchanged = 10, tcfilter.Continue
	s.begun++
	w, source := s.forwarder, netip.AddrPortFrom(s.distributor.Addr(), uint16(s.begun))
	seq, ack := s.random.Uint32(), s.random.Uint32()
	e := entry{Interface: 1, Acknowledged: seq + size, splicing: splicing{
		ID: uint64(s.begun), Client: tupleOf(client, s.vip), Upstream: tupleOf(source, s.server), SeqOffset: -seq, AckOffset: -ack,
	}}
	syn := segment{from: client, to: s.vip, seq: seq - 1, flags: flagSYN}
	s.pass(s.ingress, syn, unchanged, false)
	s.pass(s.front.ingress, syn, unchanged, false)
	if why := w.propose(new(session), &directreturn.Message{Timeout: time.Hour}, e, -1, s.now()); why != directreturn.None {
		s.t.Fatal(why)
	}
	w.byID[e.ID].role.session = nil
	s.after(20, func() {
		f, ttl, replies := w.byID[e.ID], byte(directreturn.RelayTTL), int32(unchanged)
		spliced := f != nil && f.role.confirmed
		if spliced {
			s.spliced, ttl, replies = s.spliced+1, directreturn.CommitTTL, redirect
		} else if f != nil {
			w.release(f, s.now())
		}
		hello := segment{from: source, to: s.server, flags: flagACK, size: size, ttl: ttl}
		request := segment{from: client, to: s.vip, seq: seq + size, ack: ack + size, flags: flagACK}
		s.pass(s.front.egress, hello, unchanged, false)
		s.pass(s.ingress, hello, unchanged, false)
		s.pass(s.egress, segment{from: s.server, to: source, ack: size, flags: flagACK, size: size}, replies, spliced)
		s.pass(s.ingress, request, unchanged, spliced)
		s.after(s.random.IntN(1<<s.random.IntN(16)), func() {
			s.pass(s.ingress, request, unchanged, spliced)
			s.pass(s.egress, segment{from: s.server, to: source, seq: size, ack: size, flags: flagACK | flagFIN}, replies, spliced)
			request.ack, request.flags = request.ack+1, flagACK|flagFIN
			s.pass(s.ingress, request, unchanged, spliced)
			s.completed++
			if left > 1 {
				s.visit(client, left-1)
			}
		})
	})
}

func TestNoConnectionHangsWithFaultyDatagrams(t *testing.T) {
	const ports, visits = 100, 100
	s := &simulation{
		connection: load(t, translatePrograms).connect(t, &filtertest.Forms[0], void), front: load(t, forwardPrograms),
		random: rand.New(rand.NewPCG(*seed, 0)), events: map[int][]func(){},
	}
	server, distributor := s.server.Addr(), s.distributor.Addr()
	l1 := &peer{name: "l1", vips: []netip.Addr{s.vip.Addr()}}
	l1.DirectReturn = gossip.DirectReturn{Addresses: []netip.Addr{distributor}, Servers: []netip.Addr{server}}
	all := &peers{byName: map[string]*peer{"l1": l1}, byAddress: map[netip.Addr]*peer{server: {name: "s1"}}}
	w, err := newForwarder(s.front.table, filepath.Join(t.TempDir(), notesName), s.now())
	must(t, err)
	defer w.close()
	x := &translator{peers: all, paths: map[pathKey]*path{}, log: slog.New(slog.DiscardHandler), network: &network{
		addresses: l1.Servers, routes: map[[2]netip.Addr]route{{s.client.Addr(), server}: {link: 1}, {distributor, server}: {adjacent: true}},
	}}
	x.flows, err = loadFlows[translation](s.table, s.now())
	must(t, err)
	s.forwarder, w.peers = w, all
	w.send, x.send = s.lossy("l1", x.handle), s.lossy("s1", w.handle)
	for port := range uint16(ports) {
		s.visit(netip.AddrPortFrom(s.client.Addr(), port+1), visits)
	}
	for ; len(s.events)+len(w.byID)+len(x.byID) > 0 && s.ms < 3_600_000; s.ms++ {
		for _, f := range s.events[s.ms] {
			f()
		}
		delete(s.events, s.ms)
		if s.ms%500 == 0 {
			x.sweep(nil, s.now(), s.now())
			w.sweep(nil, s.now())
			clear(w.servers)
			for _, f := range w.byID {
				f.role.pending = false // the distributor has the report
			}
		}
	}
	t.Logf("%d connections, %d spliced", s.completed, s.spliced)
	if s.completed != ports*visits || s.spliced < s.completed/5 || len(w.byID)+len(x.byID) > 0 {
		t.Errorf("%d and %d flows are left", len(w.byID), len(x.byID))
	}
}

func TestRepliesFollowRulesBySource(t *testing.T) {
	const twoNetworks = `ip link add public up type veth peer name admin; ip link set admin up; ip address add 10.0.0.21/24 dev public
		ip address add 10.9.0.21/24 dev admin; ip route add default via 10.9.0.1; ip route add default via 10.0.0.1 table 7; `
	const none = "invalid IP"
	at := netip.MustParseAddrPort
	s := splicing{Client: tupleOf(at("192.0.2.1:1"), at("10.0.0.100:1")), Upstream: tupleOf(at("10.0.0.11:1"), at("10.0.0.21:1"))}
	for command, want := range map[string]string{
		"true":                                  "10.9.0.1",
		"ip rule add from 10.0.0.0/24 table 7":  "10.0.0.1",
		"ip rule add from 10.0.0.21 table 7":    none,
		"ip rule add from 10.0.0.100 blackhole": none,
		"ip route replace default nexthop via 10.0.0.1 nexthop via 10.0.0.2": none,
	} {
		t.Run(command, func(t *testing.T) {
			enterNamespace(t)
			if out, err := exec.Command("sh", "-ec", twoNetworks+command).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			h, err := tcfilter.Open()
			must(t, err)
			defer h.Close()
			n, err := readNetwork(h, new(netlink.Handle))
			must(t, err)
			if got := n.replyRoute(&s).gateway.String(); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}
