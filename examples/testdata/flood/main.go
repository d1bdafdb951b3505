// Command flood sends new flows from forged addresses in 198.18.0.0/15 until it is stopped. Its arguments are syn, synack, ack or udp, and
// the IPv4 address and port of a service. With ack, each SYN is followed by an ACK. It must only run on a host of a lab.
package main

import (
	"encoding/binary"
	"log"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/checksum"
)

const (
	syn, ack     = 0x02, 0x10
	sourceBits   = 17
	firstSource  = 198<<24 | 18<<16
	firstPort    = 1024
	headerLength = 20
)

func main() {
	kind, target := os.Args[1], netip.MustParseAddrPort(os.Args[2])
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW, unix.IPPROTO_RAW)
	if err != nil {
		log.Fatal(err)
	}
	to := &unix.SockaddrInet4{Addr: target.Addr().As4()}
	flags := map[string][]byte{"syn": {syn}, "synack": {syn | ack}, "ack": {syn, ack}, "udp": {0}}[kind]
	for n := uint32(0); ; n++ {
		for _, f := range flags {
			_ = unix.Sendto(socket, packet(n, target, f), 0, to) // full queues are expected
		}
	}
}

// packet returns a packet of the flow n: a TCP segment with flags, or without flags a datagram. The kernel completes the IP header.
func packet(n uint32, target netip.AddrPort, flags byte) []byte {
	be, b := binary.BigEndian, make([]byte, 2*headerLength)
	b[0], b[8], b[9] = 0x45, 64, unix.IPPROTO_UDP
	be.PutUint32(b[12:], firstSource+n%(1<<sourceBits))
	copy(b[16:], target.Addr().AsSlice())
	transport := b[headerLength:]
	be.PutUint16(transport, uint16(firstPort+n>>sourceBits))
	be.PutUint16(transport[2:], target.Port())
	if flags == 0 {
		be.PutUint16(transport[4:], headerLength)
		return b
	}
	b[9], transport[12], transport[13] = unix.IPPROTO_TCP, headerLength/4<<4, flags
	be.PutUint16(transport[16:], checksum.Internet(b[12:20], []byte{0, unix.IPPROTO_TCP, 0, headerLength}, transport))
	return b
}
