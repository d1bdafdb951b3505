//test:first

package sessions

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/osrg/gobgp/v4/api"
	"github.com/osrg/gobgp/v4/pkg/apiutil"
	"github.com/osrg/gobgp/v4/pkg/packet/bgp"
	"github.com/osrg/gobgp/v4/pkg/server"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

var (
	self = netip.MustParseAddr("127.0.0.1")
	vip  = netip.MustParsePrefix("198.51.100.10/32")
	quit = slog.New(slog.DiscardHandler)
)

// port of the routers, unlikely to be used by another program
const port = 11790

// router starts a router on this host that accepts AS 65001.
func router(t *testing.T, password string) *server.BgpServer {
	t.Helper()
	return routerAt(t, self, 65000, password)
}

// routerAt starts a router in an AS that listens on an address of this host.
func routerAt(t *testing.T, addr netip.Addr, as uint32, password string) *server.BgpServer {
	t.Helper()
	s := server.NewBgpServer(server.LoggerOption(quit, new(slog.LevelVar)))
	go s.Serve()
	t.Cleanup(s.Stop)
	if err := s.StartBgp(t.Context(), &api.StartBgpRequest{Global: &api.Global{Asn: as, RouterId: addr.String(), ListenPort: port, ListenAddresses: []string{addr.String()}}}); err != nil {
		t.Fatal(err)
	}
	if err := s.AddPeer(t.Context(), &api.AddPeerRequest{Peer: &api.Peer{
		Conf: &api.PeerConf{NeighborAddress: "127.0.0.1", PeerAsn: 65001, AuthPassword: password}, Transport: &api.Transport{PassiveMode: true},
	}}); err != nil {
		t.Fatal(err)
	}
	return s
}

// paths returns the AS paths that a router has learned, by prefix.
func paths(t *testing.T, s *server.BgpServer) map[string]string {
	t.Helper()
	out := make(map[string]string)
	err := s.ListPath(apiutil.ListPathRequest{TableType: api.TableType_TABLE_TYPE_GLOBAL, Family: bgp.RF_IPv4_UC}, func(p bgp.NLRI, list []*apiutil.Path) {
		for _, a := range list[0].Attrs {
			if as, ok := a.(*bgp.PathAttributeAsPath); ok {
				out[p.String()] = strings.TrimSuffix(strings.TrimPrefix(as.String(), "{AsPath: "), "}")
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// attributesAt returns the attributes of a prefix that a router has learned.
func attributesAt(t *testing.T, s *server.BgpServer, want netip.Prefix) string {
	t.Helper()
	out := ""
	for _, f := range []bgp.Family{bgp.RF_IPv4_UC, bgp.RF_IPv6_UC} {
		err := s.ListPath(apiutil.ListPathRequest{TableType: api.TableType_TABLE_TYPE_GLOBAL, Family: f}, func(p bgp.NLRI, list []*apiutil.Path) {
			if p.String() == want.String() {
				out = fmt.Sprint(list[0].Attrs)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// within waits until ok returns true; its second result describes the current state.
func within(t *testing.T, ok func() (bool, any)) {
	t.Helper()
	var last any
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		var done bool
		if done, last = ok(); done {
			return
		}
	}
	t.Fatalf("after 30 s: %+v", last)
}

func configuration(as, peer uint32, password string, routes ...speaker.Route) *speaker.Config {
	return &speaker.Config{AS: as, RouterID: netip.MustParseAddr("10.0.0.5"), HoldTime: 9, Restart: 30, Lifetime: 45,
		Peers: []speaker.Peer{{Address: self, AS: peer, Port: port, Password: password}}, Routes: routes}
}

func state(t *testing.T, s *Sessions) speaker.PeerStatus {
	t.Helper()
	list, err := s.Peers(t.Context())
	if err != nil || len(list) != 1 {
		t.Fatalf("%v, %v", list, err)
	}
	return list[0]
}

func TestRoutersReceiveVIPs(t *testing.T) {
	r, s := router(t, ""), New(quit)
	t.Cleanup(s.Close)
	for _, step := range []struct {
		routes []speaker.Route
		want   string
	}{
		{[]speaker.Route{{Prefix: vip}}, "65001"},
		{[]speaker.Route{{Prefix: vip, Behind: true}}, "65001 65001 65001 65001 65001 65001"},
		{[]speaker.Route{{Prefix: vip, Behind: true, Leaving: true}}, "65001" + strings.Repeat(" 65001", 7)},
		{[]speaker.Route{{Prefix: vip}}, "65001"},
		{nil, ""},
	} {
		if err := s.Apply(t.Context(), configuration(65001, 65000, "", step.routes...)); err != nil {
			t.Fatal(err)
		}
		within(t, func() (bool, any) {
			have := paths(t, r)
			return have[vip.String()] == step.want && len(have) == len(step.routes), have
		})
	}
	if st := state(t, s); st.State != admin.Established || st.Why != "" {
		t.Errorf("%+v", st)
	}
}

// A speaker between two routers in different ASes is not a transit router: neither learns routes of the other from it.
func TestRoutersLearnNothingFromEachOther(t *testing.T) {
	other := netip.MustParseAddr("127.0.0.2")
	one, two := routerAt(t, self, 65010, ""), routerAt(t, other, 65020, "")
	foreign, err := path(netip.MustParsePrefix("0.0.0.0/0"), new(attributes))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := one.AddPath(apiutil.AddPathRequest{Paths: []*apiutil.Path{foreign}}); err != nil {
		t.Fatal(err)
	}
	s, cfg := New(quit), configuration(65001, 65010, "", speaker.Route{Prefix: vip})
	t.Cleanup(s.Close)
	cfg.Peers = append(cfg.Peers, speaker.Peer{Address: other, AS: 65020, Port: port})
	if err := s.Apply(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	within(t, func() (bool, any) { have := paths(t, one); return len(have) == 2, have })
	// A session preserves the order of routes, so once a later one arrives, the default route has been processed.
	within(t, func() (bool, any) {
		list := make(map[string]*api.Peer)
		err := s.server.ListPeer(t.Context(), &api.ListPeerRequest{EnableAdvertised: true}, func(p *api.Peer) { list[p.GetState().GetNeighborAddress()] = p })
		return err == nil && list[self.String()].GetAfiSafis()[0].GetState().GetReceived() == 1, list
	})
	cfg.Routes = append(cfg.Routes, speaker.Route{Prefix: netip.MustParsePrefix("198.51.100.11/32")})
	if err := s.Apply(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	within(t, func() (bool, any) { have := paths(t, two); return have["198.51.100.11/32"] != "", have })
	if have := paths(t, two); len(have) != 2 {
		t.Errorf("the second router has %v, want the two VIPs only", have)
	}
}

// A route that is the second choice has a longer path for routers in other ASes, even if there are other sessions, and a lower preference for those in
// the same AS. All get the GRACEFUL_SHUTDOWN community.
func TestSecondChoice(t *testing.T) {
	other := netip.MustParseAddr("127.0.0.2")
	external, internal := routerAt(t, self, 65000, ""), routerAt(t, other, 65001, "")
	s, cfg := New(quit), configuration(65001, 65000, "", speaker.Route{Prefix: vip, Behind: true})
	t.Cleanup(s.Close)
	cfg.Peers = append(cfg.Peers, speaker.Peer{Address: other, AS: 65001, Port: port})
	if err := s.Apply(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	within(t, func() (bool, any) {
		have := attributesAt(t, external, vip)
		return strings.Contains(have, "{AsPath: 65001 65001 65001 65001 65001 65001}") && strings.Contains(have, "{Communities: planned-shut}"), have
	})
	within(t, func() (bool, any) {
		have := attributesAt(t, internal, vip)
		return strings.Contains(have, "{AsPath: }") && strings.Contains(have, "{LocalPref: 50}") && strings.Contains(have, "{Communities: planned-shut}"), have
	})
}

// Each router gets its own routes with its own communities. Changing them does not end a session.
func TestRoutesOfEachRouter(t *testing.T) {
	other := netip.MustParseAddr("127.0.0.2")
	one, two := routerAt(t, self, 65010, ""), routerAt(t, other, 65001, "")
	s, cfg := New(quit), configuration(65001, 65010, "", speaker.Route{Prefix: vip}, speaker.Route{Prefix: netip.MustParsePrefix("198.51.100.11/32"), Behind: true})
	t.Cleanup(s.Close)
	cfg.LargeCommunities = "4200000000:1:2"
	cfg.Peers = append(cfg.Peers, speaker.Peer{Address: other, AS: 65001, Port: port, Communities: "65000:7"})
	cfg.Advertisements = []bgpconf.Advertisement{{VIPs: []netip.Prefix{vip}, Communities: "65000:200", Preference: 200, Peers: []netip.Addr{other}}}
	cfg.Aggregates = []bgpconf.Aggregate{{Prefix: netip.MustParsePrefix("198.51.100.0/24")}}
	if err := s.Apply(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	want := func(r *server.BgpServer, prefixes string, in netip.Prefix, parts ...string) {
		t.Helper()
		within(t, func() (bool, any) {
			have, attrs := strings.Join(slices.Sorted(maps.Keys(paths(t, r))), " "), attributesAt(t, r, in)
			return have == prefixes && !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(attrs, p) }) && !strings.Contains(attrs, "4294967295"), have + attrs
		})
	}
	want(one, "198.51.100.0/24 198.51.100.11/32", cfg.Aggregates[0].Prefix, "{AsPath: 65001}", "4200000000:1:2")
	want(two, "198.51.100.0/24 198.51.100.10/32 198.51.100.11/32", vip, "{LocalPref: 200}", "{Communities: 65000:200, 65000:7}", "4200000000:1:2")
	next := *cfg
	next.Peers = slices.Clone(cfg.Peers)
	next.Peers[0].Communities, next.Advertisements = "65000:8", nil
	next.Aggregates = []bgpconf.Aggregate{{Prefix: cfg.Aggregates[0].Prefix, SummaryOnly: true}}
	if err := s.Apply(t.Context(), &next); err != nil {
		t.Fatal(err)
	}
	want(one, "198.51.100.0/24", cfg.Aggregates[0].Prefix, "{Communities: 65000:8}")
	want(two, "198.51.100.0/24", cfg.Aggregates[0].Prefix, "{Communities: 65000:7}")
	list, err := s.Peers(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range list {
		if p.State != admin.Established || p.Lost > 0 || p.Advertised != 1 {
			t.Errorf("%+v", p)
		}
	}
}

// Routers in other ASes get the longer path of an advertisement, in addition to the extension for a second choice. Those in the same AS would reject it.
func TestPrepend(t *testing.T) {
	other := netip.MustParseAddr("127.0.0.2")
	outside, inside := routerAt(t, self, 65010, ""), routerAt(t, other, 65001, "")
	second := netip.MustParsePrefix("198.51.100.11/32")
	s, cfg := New(quit), configuration(65001, 65010, "", speaker.Route{Prefix: vip}, speaker.Route{Prefix: second, Behind: true}, speaker.Route{Prefix: netip.MustParsePrefix("192.0.2.1/32")})
	t.Cleanup(s.Close)
	cfg.Peers = append(cfg.Peers, speaker.Peer{Address: other, AS: 65001, Port: port})
	cfg.Advertisements = []bgpconf.Advertisement{{VIPs: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}, Prepend: 3}}
	if err := s.Apply(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	path := func(n int) string { return strings.TrimSpace(strings.Repeat("65001 ", n)) }
	want := map[string]string{vip.String(): path(4), second.String(): path(9), "192.0.2.1/32": path(1)}
	within(t, func() (bool, any) { have := paths(t, outside); return maps.Equal(have, want), have })
	within(t, func() (bool, any) {
		have := paths(t, inside)
		return len(have) == 3 && have[vip.String()] == "" && !strings.Contains(attributesAt(t, inside, vip)+attributesAt(t, outside, vip), "4294967295"), have
	})
}

// If the host lacks the local address, that is the reported reason, and the session is established once it has the address.
func TestLocalAddressIsMissing(t *testing.T) {
	for _, dual := range []bool{false, true} {
		s, cfg := New(quit), configuration(65001, 65010, "", speaker.Route{Prefix: vip})
		t.Cleanup(s.Close)
		cfg.Peers[0].LocalAddress, cfg.Peers[0].DualStack = netip.MustParseAddr("192.0.2.77"), dual
		if err := s.Apply(t.Context(), cfg); (err != nil) != dual {
			t.Error(err)
		}
		within(t, func() (bool, any) {
			st := state(t, s)
			return st.Why == "local_address 192.0.2.77 is not an address of this host" && st.Cause == bgpconf.CauseLocalAddress, st
		})
	}
}

// A router id that the director derives from a new address does not end sessions; a new one in its file does.
func TestRouterIDIsKept(t *testing.T) {
	r, s := router(t, ""), New(quit)
	t.Cleanup(s.Close)
	cfg := configuration(65001, 65000, "", speaker.Route{Prefix: vip})
	cfg.DerivedRouterID = true
	for _, step := range []struct {
		id      string
		derived bool
		want    string
	}{{"10.0.0.5", true, "10.0.0.5"}, {"10.0.0.6", true, "10.0.0.5"}, {"10.0.0.7", false, "10.0.0.7"}, {"10.0.0.8", true, "10.0.0.7"}} {
		next := *cfg
		next.RouterID, next.DerivedRouterID = netip.MustParseAddr(step.id), step.derived
		if err := s.Apply(t.Context(), &next); err != nil {
			t.Fatal(err)
		}
		within(t, func() (bool, any) {
			id := ""
			err := r.ListPeer(t.Context(), &api.ListPeerRequest{}, func(p *api.Peer) { id = p.GetState().GetRouterId() })
			return err == nil && id == step.want && state(t, s).State == admin.Established, id
		})
	}
}

// A new connect_retry does not interrupt an established session, and applies immediately to routers without one.
func TestConnectRetry(t *testing.T) {
	s := New(quit)
	t.Cleanup(s.Close)
	apply := func(seconds int) {
		t.Helper()
		cfg := configuration(65001, 65000, "", speaker.Route{Prefix: vip})
		cfg.Peers[0].ConnectRetry = seconds
		if err := s.Apply(t.Context(), cfg); err != nil {
			t.Fatal(err)
		}
		if have := s.peers[self].retry; have != seconds {
			t.Errorf("%d s between two attempts, want %d", have, seconds)
		}
	}
	apply(600)
	within(t, func() (bool, any) { return state(t, s).Why != "", "it has not tried to connect" })
	r := router(t, "")
	apply(2) // otherwise the next attempt is in 10 minutes
	within(t, func() (bool, any) { return paths(t, r)[vip.String()] != "", state(t, s) })
	apply(7)
	if x := state(t, s); x.State != admin.Established || x.Lost != 0 {
		t.Errorf("the session was interrupted: %+v", x)
	}
}

func TestDiagnoses(t *testing.T) {
	router(t, "")
	for _, tc := range []struct {
		name   string
		config *speaker.Config
		want   string
	}{
		{"the router's AS is another one", configuration(65001, 64999, ""), "the router is not in AS 64999, which this director's file specifies"},
		{"the router expects another AS", configuration(65009, 65000, ""), "the router expects a different AS than 65009 from this director"},
		{"it expects no password", configuration(65001, 65000, "wrong"), "the router does not answer: its password differs from password_file, it requires TTL 255 (ttl_security), or a firewall drops the packets"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := New(quit)
			t.Cleanup(s.Close)
			if err := s.Apply(t.Context(), tc.config); err != nil {
				t.Fatal(err)
			}
			within(t, func() (bool, any) {
				st := state(t, s)
				return st.State != admin.Established && st.Why == tc.want, st
			})
		})
	}
}

// Any program may be listening on a router's port.
func TestPortIsNotBGP(t *testing.T) {
	for _, tc := range []struct{ name, says, want string }{
		{"it closes the connection", "", "the router closes the connection without a reason: it may not know this host as a neighbor, or accept no session for a while after an error"},
		{"it speaks HTTP", "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n", "the program at port %d of the router does not speak BGP"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			l := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
				_, _ = c.Read(make([]byte, 4096))
				_, _ = io.WriteString(c, tc.says)
			})
			s, cfg := New(quit), configuration(65001, 65000, "")
			t.Cleanup(s.Close)
			cfg.Peers[0].Port = uint16(l.Addr().(*net.TCPAddr).Port)
			if err := s.Apply(t.Context(), cfg); err != nil {
				t.Fatal(err)
			}
			want := strings.ReplaceAll(tc.want, "%d", strconv.Itoa(int(cfg.Peers[0].Port)))
			within(t, func() (bool, any) { st := state(t, s); return st.Why == want, st })
		})
	}
}

// If a director is gone for longer than its VIPs stay on the host, its routes are withdrawn.
func TestDirectorGone(t *testing.T) {
	r, s := router(t, ""), New(quit)
	t.Cleanup(s.Close)
	srv := speaker.NewServer(s, "test", quit)
	socket := filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, socket, srv.Handler())
	c := speaker.NewClient(socket)
	defer c.Close()
	cfg := configuration(65001, 65000, "", speaker.Route{Prefix: vip})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	st, err := c.Tell(ctx, cfg)
	if err != nil || !slices.Equal(st.Routes, cfg.Routes) || len(st.Peers) != 1 || st.Error != "" {
		t.Fatalf("%+v, %v", st, err)
	}
	within(t, func() (bool, any) { have := paths(t, r); return len(have) == 1, have })
	cfg.Lifetime = 1
	if _, err := c.Tell(ctx, cfg); err != nil {
		t.Fatal(err)
	}
	within(t, func() (bool, any) { have := paths(t, r); return len(have) == 0, have })
	if !srv.Withdrawn() {
		t.Error("Withdrawn returns false")
	}
	cfg.Lifetime = 45
	if st, err := c.Tell(ctx, cfg); err != nil || len(st.Routes) != 1 {
		t.Fatalf("%+v, %v", st, err)
	}
	within(t, func() (bool, any) { have := paths(t, r); return len(have) == 1, have })
	cfg.RouterID = netip.Addr{}
	if _, err := c.Tell(ctx, cfg); err == nil || !strings.Contains(err.Error(), "router_id is not an IPv4 address") {
		t.Errorf("a configuration without a router id: %v", err)
	}
}

// A router for which no session can be opened, such as a link-local one on an interface without carrier, does not affect others.
func TestOneRouterFails(t *testing.T) {
	r, s := router(t, ""), New(quit)
	t.Cleanup(s.Close)
	bad := speaker.Peer{Address: netip.MustParseAddr("fe80::1%lo"), AS: 65000, Port: port}
	with := configuration(65001, 65000, "", speaker.Route{Prefix: vip})
	with.Peers = append([]speaker.Peer{bad}, with.Peers...)
	for range 2 {
		if err := s.Apply(t.Context(), with); err == nil || !strings.Contains(err.Error(), "failed to begin a session with router fe80::1%lo") {
			t.Fatal(err)
		}
	}
	within(t, func() (bool, any) { have := paths(t, r); return len(have) == 1, have })
	none := *with
	none.Routes = nil
	if err := s.Apply(t.Context(), &none); err == nil {
		t.Error("no error")
	}
	within(t, func() (bool, any) { have := paths(t, r); return len(have) == 0, have })
	if err := s.Apply(t.Context(), configuration(65001, 65000, "", speaker.Route{Prefix: vip})); err != nil {
		t.Error(err)
	}
}
