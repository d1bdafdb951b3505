package sessions

import (
	"os"
	"slices"
	"strings"

	"github.com/drover-lb/drover/speaker"
)

// yieldBFD removes BFD from a configuration once another program on this host listens for it. The socket that was opened last gets all
// packets, so the other program would lose its sessions, and the host perhaps its default route. BFD stays off while that program is
// stopped, because each change interrupts the BGP sessions.
func (s *Sessions) yieldBFD(cfg *speaker.Config) {
	s.withoutBFD = nil
	wanted := slices.ContainsFunc(cfg.Peers, func(p speaker.Peer) bool { return bfdInterval(cfg, &p) > 0 })
	if wanted && !s.bfdTaken && foreignBFD() {
		s.bfdTaken = true
		s.log.Warn("another program on this host uses BFD: the BGP sessions run without it")
	}
	for i := range cfg.Peers {
		if p := &cfg.Peers[i]; s.bfdTaken && bfdInterval(cfg, p) > 0 {
			p.BFD, s.withoutBFD = -1, append(s.withoutBFD, p.Address)
		}
	}
}

// foreignBFD reports whether another process listens for BFD on all addresses; false if that is unknown.
func foreignBFD() bool {
	sockets := bfdSockets()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return false
	}
	for _, f := range files {
		if target, err := os.Readlink("/proc/self/fd/" + f.Name()); err == nil {
			sockets = slices.DeleteFunc(sockets, func(s string) bool { return s == target })
		}
	}
	// GoBGP may have closed one of its own in the meantime.
	return slices.ContainsFunc(sockets, func(s string) bool { return slices.Contains(bfdSockets(), s) })
}

// bfdSockets returns the sockets at UDP ports 3784 and 4784, named as in /proc/self/fd. It omits those that are bound to one address,
// because they keep their packets.
func bfdSockets() (out []string) {
	const address, inode = 1, 9 // columns
	for _, name := range []string{"/proc/self/net/udp", "/proc/self/net/udp6"} {
		table, err := os.ReadFile(name)
		if err != nil {
			continue // a host without IPv6
		}
		for line := range strings.Lines(string(table)) {
			f := strings.Fields(line)
			if len(f) > inode && slices.Contains([]string{":0EC8", ":12B0"}, strings.TrimLeft(f[address], "0")) {
				out = append(out, "socket:["+f[inode]+"]")
			}
		}
	}
	return out
}
