package handshake

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tap"
)

// Limits of [Transfers]: the addresses, the packets of one scan, and the remembered connections.
const maxTransferVIPs, maxSegments, maxTransfers = 200, 1024, 4096

// Transfers samples established connections, which a [Watcher] no longer sees. It copies headers to user space, so it is only meant for
// addresses that are in doubt. The zero value is ready for use.
type Transfers struct {
	vips []netip.Addr // empty while tap is closed
	tap  int
	last map[[2]netip.AddrPort]position // by client and VIP
}

// position is how far a client has got. echoed is the server's timestamp, if the connection has that option.
type position struct{ sequence, ack, echoed uint32 }

// follows reports whether the client has received something since an earlier position. Retransmissions do not count.
func (p position) follows(old position) bool {
	return int32(p.ack-old.ack) > 1 || int32(p.sequence-old.sequence) > 1 && p.echoed != old.echoed
}

// Scan calls served for the connections that have made progress, and then watches vips. Without any, it closes the socket.
func (t *Transfers) Scan(vips []netip.Addr, served func(client, vip netip.Addr)) (err error) {
	var b [40 + 32]byte
	for i := 0; len(t.vips) > 0 && i < maxSegments; i++ {
		n, err := unix.Read(t.tap, b[:])
		if err != nil {
			break
		}
		clear(b[n:])
		t.add(b[:], served)
	}
	vips = vips[:min(len(vips), maxTransferVIPs)]
	if slices.Equal(vips, t.vips) {
		return nil
	}
	if len(t.vips) > 0 {
		_ = unix.Close(t.tap)
	}
	*t = Transfers{}
	if len(vips) > 0 {
		t.tap, err = tap.Open(func(fd int) error { return tap.SetFilter(fd, filterFor(vips, len(b))) })
	}
	if err == nil {
		t.vips, t.last = vips, make(map[[2]netip.AddrPort]position)
	}
	return err
}

func (t *Transfers) add(b []byte, served func(client, vip netip.Addr)) {
	protocol, addresses, tcp, be := b[9], b[12:20], b[20:], binary.BigEndian
	if b[0]>>4 == 6 {
		protocol, addresses, tcp = b[6], b[8:40], b[40:]
	}
	client, _ := netip.AddrFromSlice(addresses[:len(addresses)/2])
	vip, _ := netip.AddrFromSlice(addresses[len(addresses)/2:])
	if protocol != unix.IPPROTO_TCP || tcp[13]&(flagSYN|flagRST|flagACK) != flagACK || !slices.Contains(t.vips, vip) {
		return
	}
	key := [2]netip.AddrPort{netip.AddrPortFrom(client, be.Uint16(tcp)), netip.AddrPortFrom(vip, be.Uint16(tcp[2:]))}
	now := position{sequence: be.Uint32(tcp[4:]), ack: be.Uint32(tcp[8:])}
	if be.Uint32(tcp[20:]) == 0x0101080a { // RFC 7323, appendix A
		now.echoed = be.Uint32(tcp[28:])
	}
	if old, known := t.last[key]; known && now.follows(old) {
		served(client, vip)
	} else if !known && len(t.last) == maxTransfers {
		clear(t.last)
	}
	t.last[key] = now
}

// filterFor passes the packets whose destination ends like one of some addresses.
func filterFor(vips []netip.Addr, length int) []bpf.Instruction {
	out := []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtProto},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_IPV6, SkipTrue: 2},
		bpf.LoadAbsolute{Off: 16, Size: 4},
		bpf.Jump{Skip: 1},
		bpf.LoadAbsolute{Off: 36, Size: 4},
	}
	for i, a := range vips {
		b := a.As16()
		out = append(out, bpf.JumpIf{Cond: bpf.JumpEqual, Val: binary.BigEndian.Uint32(b[12:]), SkipTrue: uint8(len(vips) - i)})
	}
	return append(out, bpf.RetConstant{Val: 0}, bpf.RetConstant{Val: uint32(length)})
}
