//go:build kernel

package splice

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
)

// enterNamespace moves the test to a new network namespace.
func enterNamespace(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so that the thread ends with the test
	ns, err := netns.New()
	must(t, err)
	t.Cleanup(func() { ns.Close() })
	lo, err := netlink.LinkByName("lo")
	must(t, err)
	must(t, netlink.LinkSetUp(lo))
}

// pair returns both ends of a connection: one as a file descriptor that has read n bytes, and its peer.
func pair(t *testing.T, address string, n int) (int, net.Conn) {
	l, err := net.Listen("tcp", address)
	must(t, err)
	defer l.Close()
	peer, err := net.Dial("tcp", l.Addr().String())
	must(t, err)
	t.Cleanup(func() { peer.Close() })
	c, err := l.Accept()
	must(t, err)
	defer c.Close()
	_, err = peer.Write(make([]byte, n))
	must(t, err)
	_, err = io.ReadFull(c, make([]byte, n))
	must(t, err)
	f, err := c.(*net.TCPConn).File()
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return int(f.Fd()), peer
}

func repairSequence(t *testing.T, fd, queue int) uint32 {
	must(t, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 1))
	must(t, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR_QUEUE, queue))
	n, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_QUEUE_SEQ)
	must(t, err)
	return uint32(n)
}

func TestInspectorReadsSequenceNumbers(t *testing.T) {
	const receiveQueue, sendQueue = 1, 2
	for name, address := range map[string]string{"IPv4": "127.0.0.1:7000", "IPv6": "[::1]:7000"} {
		t.Run(name, func(t *testing.T) {
			enterNamespace(t)
			in, err := newInspector()
			must(t, err)
			down, _ := pair(t, address, 100)
			up, _ := pair(t, address, 0)
			e, why := in.inspect(&directreturn.Message{Received: 100, Sent: 28}, down, up)
			first := repairSequence(t, down, receiveQueue) - 100
			if why != directreturn.None || first+e.SeqOffset != repairSequence(t, up, sendQueue)+28 ||
				repairSequence(t, down, sendQueue)+e.AckOffset != repairSequence(t, up, receiveQueue) {
				t.Errorf("got %q and %+v, which TCP_REPAIR does not confirm", why, e)
			}
		})
	}
}

func TestOnlyOwnSilentSocketsAreAccepted(t *testing.T) {
	const address = "127.0.0.1:7000"
	enterNamespace(t)
	foreign, _ := pair(t, address, 100)
	enterNamespace(t)
	in, err := newInspector()
	must(t, err)
	up, _ := pair(t, address, 0)
	unread, _ := pair(t, address, 101)
	talking, _ := pair(t, address, 100)
	_, err = unix.Write(talking, []byte{1})
	must(t, err)
	file, err := os.Open(os.DevNull)
	must(t, err)
	defer file.Close()
	for name, fd := range map[string]int{"another namespace": foreign, "more data": unread, "has sent": talking, "no socket": int(file.Fd())} {
		if _, why := in.inspect(&directreturn.Message{Received: 100}, fd, up); why == directreturn.None {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestEndIsReportedAfterARestart(t *testing.T) {
	tb, err := openTable("")
	must(t, err)
	defer tb.close()
	must(t, tb.add(&entry{State: ended, splicing: splicing{ID: 1}}))
	w, err := newForwarder(tb, filepath.Join(t.TempDir(), notesName), time.Now())
	must(t, err)
	defer w.close()
	a := Agent{forwarder: w}
	a.request(new(session), &directreturn.Message{Kind: directreturn.Query, ID: 1}, nil)
	if r := w.byID[1].role; !r.pending || r.latest.Kind != directreturn.Broken {
		t.Errorf("the distributor gets no report: %+v", r)
	}
}

func TestSocketAdmitsOnlyDistributors(t *testing.T) {
	path := filepath.Join(t.TempDir(), directreturn.SocketName)
	l, users, err := listen(path)
	must(t, err)
	defer l.Close()
	info, err := os.Stat(path)
	must(t, err)
	c, err := directreturn.Dial(path)
	must(t, err)
	defer c.Close()
	accepted, err := l.AcceptUnix()
	must(t, err)
	defer accepted.Close()
	if info.Mode().Perm() != 0o600 || !admit(accepted, users) || admit(accepted, []int{os.Geteuid() + 1}) {
		t.Errorf("the socket has the mode %s, or the user is not checked", info.Mode())
	}
}
