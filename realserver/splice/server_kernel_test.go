//go:build kernel

package splice

import (
	"encoding/binary"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

// realServer is a socket of the kernel at the server's end of the test connection. It shows whether TCP accepts what the programs write.
type realServer struct {
	*connection
	socket *net.TCPConn
	wire   *os.File // the other end of the server's link
	mac    net.HardwareAddr
}

// acceptConnection completes the distributor's handshake with a socket in a new namespace, and adds the entry for it.
func acceptConnection(t *testing.T, h *host) *realServer {
	enterNamespace(t)
	s := &realServer{connection: h.connect(t, &filtertest.Forms[0], prepared), mac: net.HardwareAddr{2, 0, 0, 0, 0, 1}}
	link := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "server", HardwareAddr: s.mac}, PeerName: "wire"}
	must(t, netlink.LinkAdd(link))
	wire, err := netlink.LinkByName(link.PeerName)
	must(t, err)
	must(t, netlink.LinkSetARPOff(link))
	must(t, netlink.LinkSetUp(wire))
	must(t, netlink.LinkSetUp(link))
	must(t, netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: s.server.Addr().AsSlice(), Mask: net.CIDRMask(24, 32)}}))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	s.wire = os.NewFile(uintptr(fd), "packet socket")
	t.Cleanup(func() { s.wire.Close() })
	must(t, unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_QDISC_BYPASS, 1)) // the queue drops frames for up to a second after link up
	must(t, unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: uint16(tcfilter.Native16(unix.ETH_P_IP)), Ifindex: wire.Attrs().Index}))
	l, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(s.server))
	must(t, err)
	defer l.Close()
	deadline := time.Now().Add(20 * time.Second)
	must(t, s.wire.SetDeadline(deadline))
	must(t, l.SetDeadline(deadline))

	s.inject(s.link(s.packet(segment{from: s.distributor, to: s.server, seq: distributorStart - 1, flags: flagSYN, window: 500})))
	start := binary.BigEndian.Uint32(s.awaitReply(flagSYN)[tcpAt+4:]) + 1
	s.inject(s.link(s.packet(segment{from: s.distributor, to: s.server, seq: distributorStart, ack: start, flags: flagACK, window: 500})))
	s.socket, err = l.AcceptTCP()
	must(t, err)
	t.Cleanup(func() { s.socket.Close() })
	must(t, s.socket.SetDeadline(deadline))
	s.entry.ServerStart, s.entry.AckOffset, s.entry.UpstreamScale = start, start-vipStart, s.entry.ClientScale
	must(t, h.table.add(&s.entry))
	return s
}

const tcpAt = tcfilter.EthernetHeader + 20 // in a frame with IPv4

func (s *realServer) inject(frame []byte) {
	copy(frame, s.mac)
	_, err := s.wire.Write(frame)
	must(s.t, err)
}

// deliver passes a segment through the ingress program to the socket.
func (s *realServer) deliver(in segment) {
	s.t.Helper()
	r := filtertest.Run(s.t, s.ingress, s.link(s.packet(in)), 0)
	if r.Action != tcfilter.Continue {
		s.t.Fatalf("action %d for %+v", r.Action, in)
	}
	s.inject(r.Frame)
}

// awaitReply passes the socket's segments through the egress program, and returns the first that has a flag.
func (s *realServer) awaitReply(flag byte) []byte {
	for {
		frame := make([]byte, 200)
		n, err := s.wire.Read(frame)
		must(s.t, err)
		filtertest.Run(s.t, s.egress, frame[:n], 0)
		if frame[tcpAt+13]&flag != 0 {
			return frame[:n]
		}
	}
}

func (s *realServer) sendWindow() uint32 {
	raw, err := s.socket.SyscallConn()
	must(s.t, err)
	var info *unix.TCPInfo
	must(s.t, raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }))
	must(s.t, err)
	return info.Snd_wnd
}

// The distributor repeats lost bytes after the client has acknowledged a response of more than a window.
func TestServerAcceptsLateDataOfTheDistributor(t *testing.T) {
	const flagPSH, helloSize, lostSize, clientWindow, distributorWindow = 0x08, 300, 20, 400, 500
	const chunks, chunkSize = 6, 100
	h := load(t, translatePrograms)
	for _, x := range []struct {
		name            string
		halfClosed      bool
		acknowledgedFIN uint32
	}{
		{name: "established"},
		{name: "after the server's FIN", halfClosed: true},
		{name: "after the acknowledgement of the server's FIN", halfClosed: true, acknowledgedFIN: 1},
	} {
		t.Run(x.name, func(t *testing.T) {
			s := acceptConnection(t, h)
			fromDistributor := func(offset uint32, size int) {
				s.deliver(segment{from: s.distributor, to: s.server, seq: distributorStart + offset, ack: s.entry.ServerStart, flags: flagACK,
					window: distributorWindow, size: size, ttl: directreturn.CommitTTL})
			}
			acknowledge := func(n uint32) {
				s.deliver(segment{from: s.client, to: s.vip, seq: clientStart + helloSize + lostSize - 1<<32, ack: vipStart + n, flags: flagACK,
					window: clientWindow})
			}
			fromDistributor(0, helloSize)
			for i := range uint32(chunks) {
				_, err := s.socket.Write(make([]byte, chunkSize))
				must(t, err)
				s.awaitReply(flagPSH)
				acknowledge((i + 1) * chunkSize)
			}
			if x.halfClosed {
				must(t, s.socket.CloseWrite())
				s.awaitReply(flagFIN)
				acknowledge(chunks*chunkSize + x.acknowledgedFIN)
			}
			fromDistributor(helloSize, lostSize)
			if n, err := io.ReadFull(s.socket, make([]byte, helloSize+lostSize)); err != nil {
				t.Fatalf("the server has received %d of %d bytes: %v", n, helloSize+lostSize, err)
			}
			if got := s.sendWindow(); got != clientWindow {
				t.Errorf("the server uses a window of %d, want the client's, %d", got, clientWindow)
			}
		})
	}
}
