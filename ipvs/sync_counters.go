package ipvs

import (
	"cmp"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/udpsockets"
)

// SyncCounters describe the load of the sync daemons.
type SyncCounters struct {
	Scheduled uint64 // connections that this kernel has scheduled
	Socket    uint64 // identifies the socket of the backup daemon; 0 if none runs
	Dropped   uint64 // messages for which that socket had no room
	// Sent is the number of connections in the messages that this host has sent. With IPv6, each counts twice for its size. The
	// number is derived from the host's multicast counters, so it includes the packets of other programs. It is 0 if they cannot be read.
	Sent uint64
}

// SyncCounters returns the counters for the daemons with the group and port of d.
func (c *Client) SyncCounters(d Daemon) (out SyncCounters, err error) {
	err = c.inNetNS(func() error {
		out.Scheduled, err = scheduledConnections()
		if err != nil {
			return err
		}
		out.Sent = sentConnections(d.Group)
		sockets, err := udpsockets.Open(netip.AddrPortFrom(d.Group, d.Port))
		if err != nil {
			return err
		}
		defer sockets.Close()
		b := findBackupSocket(sockets, interfaceIndex(d.Interface))
		out.Socket, out.Dropped = b.Inode, b.Dropped
		return nil
	})
	return out, err
}

// ScheduledConnections returns [SyncCounters.Scheduled], at a fraction of the cost of all counters.
func (c *Client) ScheduledConnections() (n uint64, err error) {
	err = c.inNetNS(func() error {
		n, err = scheduledConnections()
		return err
	})
	return n, err
}

func scheduledConnections() (sum uint64, err error) {
	// The totals of other files lag by up to 2 s before Linux 6.2, and can be reset.
	stats, err := os.ReadFile("/proc/thread-self/net/ip_vs_stats_percpu")
	cpus, _, _ := strings.Cut(string(stats), "~")
	for line := range strings.Lines(cpus) {
		if fields := strings.Fields(line); len(fields) > 1 {
			n, _ := strconv.ParseUint(fields[1], 16, 64) // 0 in the header
			sum += n
		}
	}
	return sum, err
}

// sentConnections returns [SyncCounters.Sent] for the address family of group. The kernel has no counters for the master daemon's socket.
func sentConnections(group netip.Addr) uint64 {
	const udpHeader = 8
	file, prefix, ipHeader := "netstat", "", uint64(ipv4.HeaderLen)
	if group.Is6() {
		file, prefix, ipHeader = "snmp6", "Ip6", ipv6.HeaderLen
	}
	text, _ := os.ReadFile("/proc/thread-self/net/" + file)
	packets, bytes := netCounter(string(text), prefix+"OutMcastPkts"), netCounter(string(text), prefix+"OutMcastOctets")
	return (bytes - min(bytes, packets*(ipHeader+udpHeader+syncHeader))) / syncEntry4
}

// netCounter returns a counter from the text of snmp6, which has a name and a value on each line, or of netstat, where a line of values
// follows each line of names.
func netCounter(text, name string) uint64 {
	column := -1
	for line := range strings.Lines(text) {
		if column < 0 && !strings.Contains(line, name) {
			continue
		}
		fields := strings.Fields(line)
		if len(fields) == 2 && fields[0] == name {
			column = 1
		}
		if column >= 0 && column < len(fields) {
			n, _ := strconv.ParseUint(fields[column], 10, 64)
			return n
		}
		column = slices.Index(fields, name)
	}
	return 0
}

// findBackupSocket returns the socket of the backup daemon, which is probably bound to link. sockets may be nil.
func findBackupSocket(sockets *udpsockets.Table, link int) udpsockets.Socket {
	if sockets == nil {
		return udpsockets.Socket{}
	}
	if s := sockets.Receiver(link); s.Inode != 0 {
		return s
	}
	return cmp.Or(sockets.All()...)
}

// interfaceIndex returns the index of an interface without listing the others; 0 after an error.
func interfaceIndex(name string) int {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq(name)
	if err != nil || unix.IoctlIfreq(fd, unix.SIOCGIFINDEX, request) != nil {
		return 0
	}
	return int(request.Uint32())
}
