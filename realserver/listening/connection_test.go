package listening

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// A drain waits for connections, and not for clients that have gone.
func TestLive(t *testing.T) {
	for _, tc := range []struct {
		state           State
		retransmissions uint8
		want            bool
	}{
		{SynReceived, 0, true},
		{Established, 0, true},
		{Established, 9, true}, // the application has not closed it: it may be a network that comes back
		{CloseWait, 9, true},
		{FinWait1, 0, true},
		{FinWait1, 4, true},
		{FinWait1, 5, false},
		{Closing, 5, false},
		{LastAck, 4, true},
		{LastAck, 5, false},
		{FinWait2, 0, false},
	} {
		if c := (Connection{State: tc.state, Retransmissions: tc.retransmissions}); c.Live() != tc.want {
			t.Errorf("%s, %d retransmissions: %v", tc.state, tc.retransmissions, !tc.want)
		}
	}
}

// What clients have open at an address is found, also where one socket takes IPv4 and IPv6.
func TestConnections(t *testing.T) {
	sockets, err := OpenSockets()
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	for _, listen := range []string{"127.0.0.9:0", "[::]:0"} {
		t.Run(listen, func(t *testing.T) {
			l := nettest.Listen(t, "tcp", listen)
			vip := netip.MustParseAddr("127.0.0.9")
			at := netip.AddrPortFrom(vip, uint16(l.Addr().(*net.TCPAddr).Port))
			client := nettest.Dial(t, at.String())
			server, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer server.Close()
			find := func(addrs ...netip.Addr) *Connection {
				t.Helper()
				var list []Connection
				err := sockets.EachConnection(addrs, func(c Connection) { list = append(list, c) })
				if err != nil {
					t.Fatal(err)
				}
				for _, c := range list {
					if c.Client.String() == client.LocalAddr().String() && c.Local == at {
						return &c
					}
				}
				return nil
			}
			if c := find(vip); c == nil || c.State != Established || c.ClientClosed() || c.Heard > time.Minute {
				t.Errorf("open: %+v", c)
			}
			if c := find(netip.MustParseAddr("127.0.0.1")); c != nil {
				t.Errorf("asked for another address: %+v", c)
			}
			if err := client.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if _, err := server.Read(make([]byte, 1)); err == nil {
				t.Fatal("data came from nowhere")
			}
			if c := find(vip); c == nil || c.State != CloseWait || !c.ClientClosed() {
				t.Errorf("closed by the client: %+v", c)
			}
		})
	}
}
