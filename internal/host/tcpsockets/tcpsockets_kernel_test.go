//go:build kernel

package tcpsockets

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

func TestMain(m *testing.M) {
	_ = exec.Command("modprobe", "ipv6").Run() // may be built in
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect opens a connection to a dual-stack listener in a new network namespace, in which the test then runs.
func connect(t *testing.T, host string) (client, server *net.TCPConn) {
	t.Helper()
	runtime.LockOSThread() // never unlocked, so that the thread ends with the test
	ns, err := netns.New()
	must(t, err)
	t.Cleanup(func() { ns.Close() })
	lo, err := netlink.LinkByName("lo")
	must(t, err)
	must(t, netlink.LinkSetUp(lo))
	l, err := net.ListenTCP("tcp", &net.TCPAddr{Port: 5432})
	must(t, err)
	t.Cleanup(func() { l.Close() })
	client, err = net.DialTCP("tcp", nil, &net.TCPAddr{IP: net.ParseIP(host), Port: 5432})
	must(t, err)
	server, err = l.AcceptTCP()
	must(t, err)
	for _, c := range []*net.TCPConn{client, server} {
		t.Cleanup(func() { c.Close() })
		must(t, errors.Join(c.SetKeepAlive(false), c.SetDeadline(time.Now().Add(time.Minute))))
	}
	return client, server
}

// serverSocket returns the result of List for the server's end.
func serverSocket(t *testing.T, client net.Conn) []Socket {
	t.Helper()
	list, err := List(func(s *Socket) bool { return s.Local.Port() == 5432 })
	must(t, err)
	from, to := netip.MustParseAddrPort(client.LocalAddr().String()), netip.MustParseAddrPort(client.RemoteAddr().String())
	if len(list) != 1 || list[0].Local != to || list[0].Peer != from {
		t.Fatalf("listed %v, want only the connection from %s to %s", list, from, to)
	}
	return list
}

var families = map[string]string{"IPv4": "127.0.0.1", "IPv6": "::1"}

func TestTickle(t *testing.T) {
	for name, host := range families {
		t.Run(name+", known to the server", func(t *testing.T) {
			client, server := connect(t, host)
			s := serverSocket(t, client)[0]
			must(t, Tickle([]Flow{{From: s.Local, To: s.Peer}}))
			_, err := server.Write([]byte{1})
			must(t, err)
			_, err = io.ReadFull(client, make([]byte, 1))
			must(t, err)
		})
		t.Run(name+", unknown to the server", func(t *testing.T) {
			client, server := connect(t, host)
			s := serverSocket(t, client)[0]
			raw, err := server.SyscallConn()
			must(t, err)
			// A socket in repair mode is closed without sending a packet.
			must(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1) }))
			must(t, errors.Join(err, server.Close(), Tickle([]Flow{{From: s.Local, To: s.Peer}})))
			if _, err := client.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
				t.Errorf("the waiting client got %v, want a reset", err)
			}
		})
	}
}

func TestAbort(t *testing.T) {
	for name, host := range families {
		t.Run(name, func(t *testing.T) {
			client, server := connect(t, host)
			list := serverSocket(t, client)
			err := Abort(list)
			if errors.Is(err, errors.ErrUnsupported) {
				t.Skip(err) // user-mode Linux
			}
			must(t, err)
			if _, err := server.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNABORTED) {
				t.Errorf("the server got %v, want ECONNABORTED", err)
			}
			must(t, Abort(list)) // already closed
		})
	}
}
