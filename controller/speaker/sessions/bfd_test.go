package sessions

import (
	"net"
	"net/netip"
	"os/exec"
	"testing"

	"github.com/osrg/gobgp/v4/api"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
)

// A BFD session must not outlive its BGP session, because its timer would end the next one. GoBGP only shows a new BFD session by its
// counters.
func TestLostSessionGetsNewBFD(t *testing.T) {
	address := self
	for name, local := range map[string]netip.Addr{"inferred address": {}, "configured address": self} {
		address = address.Next()
		address := address
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, s := routerAt(t, address, 65000, ""), New(quit)
			t.Cleanup(s.Close)
			cfg := configuration(65001, 65000, "", speaker.Route{Prefix: vip})
			cfg.BFD, cfg.ConnectRetry, cfg.Peers[0].Address, cfg.Peers[0].LocalAddress = 300, 1, address, local
			if err := s.Apply(t.Context(), cfg); err != nil {
				t.Fatal(err)
			}
			sent := func() (packets uint64) {
				s.server.ListBfdPeer(t.Context(), func(_ string, x *api.BfdPeerState) { packets = x.GetBfdAsync().GetTransmittedPackets() })
				return packets
			}
			advertised := func() bool { return state(t, s).State == admin.Established && paths(t, r)[vip.String()] == "65001" }
			within(t, func() (bool, any) { return advertised() && sent() >= 3, state(t, s) })
			if err := r.DeletePeer(t.Context(), &api.DeletePeerRequest{Address: self.String()}); err != nil {
				t.Fatal(err)
			}
			within(t, func() (bool, any) { return sent() < 3, "the old BFD session continues" })
			again := &api.Peer{Conf: &api.PeerConf{NeighborAddress: self.String(), PeerAsn: 65001}, Transport: &api.Transport{PassiveMode: true}}
			if err := r.AddPeer(t.Context(), &api.AddPeerRequest{Peer: again}); err != nil {
				t.Fatal(err)
			}
			within(t, func() (bool, any) { return advertised() && sent() > 0, state(t, s) })
		})
	}
}

func TestBFDIsLeftToAnotherProgram(t *testing.T) {
	other := exec.CommandContext(t.Context(), "socat", "-u", "UDP4-RECV:3784,reuseaddr", "/dev/null")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Wait() }) // it is killed
	within(t, func() (bool, any) { return foreignBFD(), "socat is not found at the port" })
	r, s := router(t, ""), New(quit)
	t.Cleanup(s.Close)
	cfg := configuration(65001, 65000, "", speaker.Route{Prefix: vip})
	cfg.BFD = 300
	if err := s.Apply(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	within(t, func() (bool, any) { return len(paths(t, r)) == 1, state(t, s) })
	if st := state(t, s); st.BFD != "" || st.Cause != bgpconf.CauseBFDTaken || len(bfdSockets()) != 1 {
		t.Errorf("%+v; sockets: %v", st, bfdSockets())
	}
}

func TestBFDSearchWaitsForANewSocket(t *testing.T) {
	var search bfdSearch
	within(t, func() (bool, any) { return !search.due(), "the search is repeated" })
	conn, err := net.ListenPacket("udp4", ":4784")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if !search.due() {
		t.Error("a new socket causes no search")
	}
}
