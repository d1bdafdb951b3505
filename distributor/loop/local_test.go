package loop

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// With TCP_USER_TIMEOUT, the kernel ignores TCP_KEEPCNT: a first probe near the limit would be the only one.
func TestIdleConnectionSurvivesLostProbes(t *testing.T) {
	t.Parallel()
	l := nettest.Listen(t, "tcp", "127.0.0.1:0")
	raw, err := nettest.Dial(t, l.Addr().String()).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) {
		c := Conn{fd: int32(fd)}
		if err := c.DetectLoss(time.Minute); err != nil {
			t.Fatal(err)
		}
		awaitProbes := func(reached func(unanswered uint8) bool) {
			for tick := time.Tick(50 * time.Millisecond); ; <-tick {
				info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
				if err != nil || info.State != unix.BPF_TCP_ESTABLISHED {
					t.Fatalf("the connection has ended: %v", err)
				}
				if reached(info.Probes) {
					return
				}
			}
		}
		dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll); err != nil {
			t.Fatal(err)
		}
		awaitProbes(func(unanswered uint8) bool { return unanswered >= 2 })
		if err := unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0); err != nil {
			t.Fatal(err)
		}
		awaitProbes(func(unanswered uint8) bool { return unanswered == 0 })
	})
}
