// Package checksum computes the checksum of IP, ICMP, TCP and UDP.
package checksum

import "encoding/binary"

// Internet returns the Internet checksum (RFC 1071) of the concatenated parts. Only the last part may have an odd length. The result is 0
// if the parts contain their correct checksum.
func Internet(parts ...[]byte) uint16 {
	var sum uint64
	for _, b := range parts {
		for ; len(b) >= 2; b = b[2:] {
			sum += uint64(binary.BigEndian.Uint16(b))
		}
		if len(b) == 1 {
			sum += uint64(b[0]) << 8
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
