package ipvs

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// SyncCounters describe the load of the sync daemons.
type SyncCounters struct {
	Scheduled uint64 // connections that this kernel has scheduled
	Socket    uint64 // identifies the socket of the backup daemon; 0 if none runs
	Dropped   uint64 // messages for which that socket had no room
}

// SyncCounters returns the counters for the daemons with the group and port of d.
func (c *Client) SyncCounters(d Daemon) (out SyncCounters, err error) {
	err = c.inNetNS(func() error {
		// The totals of other files lag by up to 2 s before Linux 6.2, and can be reset.
		stats, err := os.ReadFile("/proc/thread-self/net/ip_vs_stats_percpu")
		if err != nil {
			return err
		}
		cpus, _, _ := strings.Cut(string(stats), "~")
		for line := range strings.Lines(cpus) {
			if fields := strings.Fields(line); len(fields) > 1 {
				n, _ := strconv.ParseUint(fields[1], 16, 64) // 0 in the header
				out.Scheduled += n
			}
		}
		sockets, err := openUDPSockets(d.Group)
		if err != nil {
			return err
		}
		defer sockets.Close()
		b := findBackupSocket(sockets, netip.AddrPortFrom(d.Group, d.Port))
		out.Socket, out.Dropped = b.inode, b.dropped
		return nil
	})
	return out, err
}

// backupSocket is the state of the socket of a backup daemon; the zero value if there is none.
type backupSocket struct{ inode, backlog, dropped uint64 }

func openUDPSockets(group netip.Addr) (*os.File, error) {
	if group.Is6() {
		return os.Open("/proc/thread-self/net/udp6")
	}
	return os.Open("/proc/thread-self/net/udp")
}

// findBackupSocket searches a list of UDP sockets, which may be nil (udp4_format_sock in net/ipv4/udp.c).
func findBackupSocket(sockets *os.File, at netip.AddrPort) (b backupSocket) {
	if sockets == nil {
		return b
	}
	local := []byte(": ")
	for a := at.Addr().Unmap().AsSlice(); len(a) > 0; a = a[4:] {
		local = fmt.Appendf(local, "%08X", binary.NativeEndian.Uint32(a))
	}
	local = fmt.Appendf(local, ":%04X ", at.Port())
	for s := bufio.NewScanner(io.NewSectionReader(sockets, 0, math.MaxInt64)); s.Scan(); {
		if !bytes.Contains(s.Bytes(), local) {
			continue
		}
		if fields := strings.Fields(s.Text()); len(fields) >= 13 {
			_, received, _ := strings.Cut(fields[4], ":")
			b.backlog, _ = strconv.ParseUint(received, 16, 64)
			b.inode, _ = strconv.ParseUint(fields[9], 10, 64)
			b.dropped, _ = strconv.ParseUint(fields[12], 10, 64)
			return b
		}
	}
	return b
}
