package clientwatch

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// maxListed and listTimeout limit one read of the kernel's connections.
	maxListed   = 250_000
	listTimeout = 500 * time.Millisecond
	// They are read after a pause for each entry of the last read: a short one while clients fail, otherwise a long one, and then at least
	// lookupInterval.
	urgentPause, idlePause = 50 * time.Microsecond, 2 * time.Millisecond
	lookupInterval         = 5 * time.Second
)

// lastRead is the time and the number of entries of a read of the kernel's connections.
type lastRead struct {
	at     time.Time
	listed int
}

// due reports whether the pause after a read has passed.
func (r lastRead) due(urgent bool, now time.Time) bool {
	if urgent {
		return now.Sub(r.at) >= time.Duration(r.listed)*urgentPause
	}
	return now.Sub(r.at) >= max(lookupInterval, time.Duration(r.listed)*idlePause)
}

// findServers sets the real servers of flows from the kernel's table. It returns the number of entries that it has read, and whether a flow
// without a server is certain to have no entry. It adds those in the state SYN_RECV to halfOpen.
func findServers(flows map[flow]ipvs.DestKey, halfOpen map[flow]bool) (listed int, complete bool) {
	left := len(flows)
	return readConnections(func(c *ipvs.Connection) bool {
		k := flow{c.Client, c.Virtual}
		if old, wanted := flows[k]; wanted && c.Protocol == ipvs.TCP && !old.Addr.IsValid() {
			flows[k] = ipvs.DestKey{Addr: c.Destination.Addr(), Port: c.Destination.Port()}
			halfOpen[k] = c.State == "SYN_RECV"
			left--
		}
		return left > 0
	})
}

// readConnections calls visit for the entries of the kernel's table, until it returns false. It returns their number, and false if an
// error or a limit has ended the read.
func readConnections(visit func(*ipvs.Connection) bool) (listed int, complete bool) {
	f, err := os.Open("/proc/net/ip_vs_conn")
	if err != nil {
		return 0, false
	}
	defer f.Close()
	deadline := time.Now().Add(listTimeout)
	for c, err := range ipvs.Connections(f) {
		listed++
		if err != nil || listed > maxListed {
			return listed, false
		}
		if listed%1024 == 0 && time.Now().After(deadline) {
			return max(listed, maxListed/4), false // for the pause, because reading is slow here
		}
		if !visit(&c) {
			break
		}
	}
	return listed, true
}

// enabled reports whether a kernel setting exists and is not 0.
func enabled(key string) bool {
	path, err := sysctl.Path(key)
	if err != nil {
		return false
	}
	// This runs several times per second, and package os needs three times the system calls.
	fd, err := unix.Open(filepath.Join(sysctl.DefaultRoot, path), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	var b [16]byte
	n, err := unix.Read(fd, b[:])
	return err == nil && string(bytes.TrimSpace(b[:n])) != "0"
}

// filtersReversePath reports whether rp_filter applies to an interface.
func filtersReversePath(link string) bool {
	return enabled("net.ipv4.conf.all.rp_filter") || link != "" && enabled(sysctl.Interface("ipv4", "conf", link, "rp_filter"))
}

// subnets are the addresses of this host with their prefix lengths.
type subnets []netip.Prefix

func ownSubnets() subnets {
	list, _ := hostaddr.Prefixes() // after an error, every client counts as remote
	return slices.DeleteFunc(list, netip.Prefix.IsSingleIP)
}

func (s subnets) contains(a netip.Addr) bool {
	return slices.ContainsFunc(s, func(p netip.Prefix) bool { return p.Contains(a) })
}
