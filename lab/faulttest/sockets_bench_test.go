//go:build kernel && bench

package faulttest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sysmon"
)

// socketsVariable has the port and the number of sockets for a process that only holds them. In the process of the test, they would slow
// down the start of every command.
const socketsVariable = "FAULTTEST_SOCKETS"

func TestMain(m *testing.M) {
	var f filler
	if _, err := fmt.Sscan(os.Getenv(socketsVariable), &f.port, &f.count); err != nil {
		os.Exit(m.Run())
	}
	if err := f.openSockets(); err != nil {
		fmt.Fprintln(os.Stderr, "failed to open sockets:", err)
		os.Exit(1)
	}
	fmt.Println()
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// holdSockets gives a real server an established socket for each connection, until the test ends. Each needs about 4 KiB.
func (f filler) holdSockets(h *host) {
	self, err := os.Executable()
	h.c.must(err)
	cmd := exec.Command(self)
	cmd.Env, cmd.Stderr = []string{fmt.Sprintf("%s=%d %d", socketsVariable, f.port, f.count)}, os.Stderr
	hold, err := cmd.StdinPipe()
	h.c.must(err)
	ready, err := cmd.StdoutPipe()
	h.c.must(err)
	h.c.must(h.machine.Start(cmd))
	h.c.t.Cleanup(func() { _ = hold.Close() })
	_, err = ready.Read(make([]byte, 1))
	h.c.must(err)
}

// openSockets uses TCP_REPAIR, with which connect sends no packet.
func (f filler) openSockets() error {
	sysmon.Calm(os.Getpid())
	const loopback = 1
	files, clients := uint64(f.count+100), &net.IPNet{IP: fillerClients.Addr().AsSlice(), Mask: net.CIDRMask(fillerClients.Bits(), 32)}
	local := &unix.SockaddrInet4{Addr: netip.MustParseAddr(vip).As4(), Port: int(f.port)}
	err := errors.Join(unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: files, Max: files}),
		netlink.RouteReplace(&netlink.Route{LinkIndex: loopback, Dst: clients}))
	for i := 0; i < f.count && err == nil; i++ {
		var fd int
		fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
		client := fillerClient(i)
		err = errors.Join(err, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 1), unix.Bind(fd, local),
			unix.Connect(fd, &unix.SockaddrInet4{Addr: client.Addr().As4(), Port: int(client.Port())}))
	}
	return err
}
