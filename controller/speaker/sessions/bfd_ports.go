package sessions

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/host/udpsockets"
)

// yieldBFD removes BFD from a configuration once another program on this host listens for it. The socket that was opened last gets all
// packets, so the other program would lose its sessions, and the host perhaps its default route. BFD stays off while that program is
// stopped, because each change interrupts the BGP sessions.
func (s *Sessions) yieldBFD(cfg *speaker.Config) {
	s.withoutBFD = nil
	wanted := slices.ContainsFunc(cfg.Peers, func(p speaker.Peer) bool { return bfdInterval(cfg, &p) > 0 })
	if wanted && !s.bfdTaken && s.bfdSearch.due() && foreignBFD() {
		s.bfdTaken = true
		s.log.Warn("another program on this host uses BFD: the BGP sessions run without it")
	}
	for i := range cfg.Peers {
		if p := &cfg.Peers[i]; s.bfdTaken && bfdInterval(cfg, p) > 0 {
			p.BFD, s.withoutBFD = -1, append(s.withoutBFD, p.Address)
		}
	}
}

// bfdSearchInterval is how often the sockets are searched although the same ones receive BFD packets. Another program may use only one
// interface.
const bfdSearchInterval = 30 * time.Second

// bfdSearch limits the calls of foreignBFD, whose cost grows with the sockets of this host.
type bfdSearch struct {
	last      time.Time
	receivers []uint64 // inodes
}

// due reports whether a search is necessary, and assumes that the caller then makes it.
func (b *bfdSearch) due() bool {
	var receivers []uint64
	eachBFDTable(func(t *udpsockets.Table) { receivers = append(receivers, t.Receiver(0).Inode) })
	if slices.Equal(receivers, b.receivers) && time.Since(b.last) < bfdSearchInterval {
		return false
	}
	b.last, b.receivers = time.Now(), receivers
	return true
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

// bfdSockets returns the sockets for BFD, named as in /proc/self/fd.
func bfdSockets() (out []string) {
	eachBFDTable(func(t *udpsockets.Table) {
		for _, s := range t.All() {
			out = append(out, fmt.Sprintf("socket:[%d]", s.Inode))
		}
	})
	return out
}

// eachBFDTable calls f for the ports of BFD. It omits sockets that are bound to one address, because they keep their packets.
func eachBFDTable(f func(*udpsockets.Table)) {
	for _, at := range []string{"0.0.0.0:3784", "0.0.0.0:4784", "[::]:3784", "[::]:4784"} {
		if t, err := udpsockets.Open(netip.MustParseAddrPort(at)); err == nil { // a host may lack IPv6
			f(t)
			t.Close()
		}
	}
}
