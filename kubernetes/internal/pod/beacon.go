package pod

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

const (
	// beaconPort is a UDP port at the addresses of the directors, which no firewall of a node filters.
	beaconPort     = 7945
	beaconInterval = 500 * time.Millisecond
	beaconSize     = 8 + sha256.Size
)

// beacon lets a pod without the API server find out that a later generation has replaced its director, which would otherwise serve as a
// second cluster. Such a pod broadcasts its generation, and those with a later one reply with theirs. They could not address it first: the
// record omits deleted Nodes, and after a restore, all former voters. A pod that follows the record sends nothing.
type beacon struct {
	conn     *net.UDPConn
	everyone netip.AddrPort

	mu         sync.Mutex // guards what follows
	key        []byte
	launch     *launch
	superseded bool
	interrupt  context.CancelFunc // of the current pass; nil while the pod follows the record
}

// newBeacon starts to send and to receive, until close.
func newBeacon(conn *net.UDPConn, everyone netip.AddrPort, key []byte, l *launch) *beacon {
	b := &beacon{conn: conn, everyone: everyone, key: key, launch: l}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		b.receive()
	}()
	go b.send(ended)
	return b
}

// sign returns the message for a generation of the cluster with a data directory.
func sign(key []byte, dataDir string, generation uint64) []byte {
	message := binary.BigEndian.AppendUint64(nil, generation)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("generation of " + dataDir))
	mac.Write(message)
	return mac.Sum(message)
}

func (b *beacon) send(ended <-chan struct{}) {
	tick := time.NewTicker(beaconInterval)
	defer tick.Stop()
	for {
		select {
		case <-ended:
			return
		case <-tick.C:
		}
		if query := b.query(); query != nil {
			_, _ = b.conn.WriteToUDPAddrPort(query, b.everyone) // it is repeated
		}
	}
}

// query returns nil while the pod follows the record.
func (b *beacon) query() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.interrupt == nil {
		return nil
	}
	return sign(b.key, b.launch.DataDir, uint64(b.launch.Generation))
}

func (b *beacon) receive() {
	buffer := make([]byte, beaconSize)
	for {
		n, from, err := b.conn.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		if reply := b.accept(buffer[:n]); reply != nil {
			_, _ = b.conn.WriteToUDPAddrPort(reply, from) // the query is repeated
		}
	}
}

// accept processes a message of another pod. Only an earlier generation gets a reply, so a reply never causes another one.
func (b *beacon) accept(message []byte) (reply []byte) {
	if len(message) != beaconSize {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch own, other := uint64(b.launch.Generation), binary.BigEndian.Uint64(message); {
	case !hmac.Equal(message, sign(b.key, b.launch.DataDir, other)):
	case other < own:
		return sign(b.key, b.launch.DataDir, own)
	case other > own && b.interrupt != nil:
		b.superseded = true
		b.interrupt()
	}
	return nil
}

// use replaces the settings.
func (b *beacon) use(key []byte, l *launch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.key, b.launch = key, l
}

// watch asks for a later generation, whose reply calls interrupt. A nil interrupt ends the queries, and discards a reply. b may be nil.
func (b *beacon) watch(interrupt context.CancelFunc) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.interrupt, b.superseded = interrupt, b.superseded && interrupt != nil
}

// isSuperseded reports whether a later generation has replied. b may be nil.
func (b *beacon) isSuperseded() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.superseded
}

// close ends the beacon. b may be nil.
func (b *beacon) close() {
	if b != nil {
		_ = b.conn.Close() // it has no pending data
	}
}

// watchBeacon lets the reply of a later generation call interrupt, but only while this pod cannot follow the record.
func (s *supervisor) watchBeacon(interrupt context.CancelFunc) {
	if s.recordErr == nil {
		interrupt = nil
	}
	s.beacon.watch(interrupt)
}

// startBeacon starts or updates the beacon of the director.
func (s *supervisor) startBeacon(ctx context.Context, key []byte, l *launch) error {
	if s.beacon != nil {
		s.beacon.use(key, l)
		return nil
	}
	family, everyone := "udp4", netip.AddrFrom4([4]byte{255, 255, 255, 255})
	if s.network.own[0].Addr().Is6() {
		family, everyone = "udp6", netip.IPv6LinkLocalAllNodes()
	}
	return s.network.within(func() error {
		conn, err := (&net.ListenConfig{Control: bindToUplink}).ListenPacket(ctx, family, fmt.Sprint(":", beaconPort))
		if udp, ok := conn.(*net.UDPConn); ok {
			s.beacon = newBeacon(udp, netip.AddrPortFrom(everyone, beaconPort), key, l)
		}
		return err
	})
}

// bindToUplink lets a socket broadcast without a route.
func bindToUplink(_, _ string, c syscall.RawConn) error {
	var err error
	controlErr := c.Control(func(fd uintptr) { err = syscall.BindToDevice(int(fd), linkName) })
	return errors.Join(controlErr, err)
}
