// Package proxyproto reads and writes the header of the PROXY protocol, in which a proxy reports the original client address
// (proxy-protocol.txt of HAProxy, versions 1 and 2).
package proxyproto

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/netip"
	"strconv"
	"strings"
)

// Errors of Parse.
var (
	ErrIncomplete = errors.New("incomplete PROXY header")
	ErrNone       = errors.New("no PROXY header")
	ErrInvalid    = errors.New("invalid PROXY header")
)

const (
	signature = "\r\n\r\n\x00\r\nQUIT\n" // version 2, section 2.2
	maxText   = 107                      // bytes in version 1, section 2.1
	maxBinary = 16 + 4<<10               // version 2: addresses and some extensions
)

// Parse reads the header at the beginning of b. If err is nil, b[size:] is the data of the client. The addresses are invalid if the proxy
// made the connection for itself (LOCAL), or if the connection has no IP addresses.
func Parse(b []byte) (from, to netip.AddrPort, size int, err error) {
	if n := min(len(b), len(signature)); string(b[:n]) == signature[:n] {
		if n < len(signature) {
			return from, to, 0, ErrIncomplete
		}
		return binaryHeader(b)
	}
	const word = "PROXY "
	if n := min(len(b), len(word)); string(b[:n]) != word[:n] {
		return from, to, 0, ErrNone
	}
	end := bytes.IndexByte(b[:min(len(b), maxText)], '\n')
	if end < 0 {
		if len(b) >= maxText {
			return from, to, 0, ErrInvalid
		}
		return from, to, 0, ErrIncomplete
	}
	line, ended := strings.CutSuffix(string(b[:end]), "\r")
	w := strings.Split(line, " ")
	switch {
	case !ended:
		return from, to, 0, ErrInvalid
	case w[1] == "UNKNOWN":
		return from, to, end + 1, nil
	case len(w) != 6 || w[1] != "TCP4" && w[1] != "TCP6":
		return from, to, 0, ErrInvalid
	}
	from, ok1 := parseAddrPort(w[2], w[4], w[1] == "TCP4")
	to, ok2 := parseAddrPort(w[3], w[5], w[1] == "TCP4")
	if !ok1 || !ok2 {
		return netip.AddrPort{}, netip.AddrPort{}, 0, ErrInvalid
	}
	return from, to, end + 1, nil
}

func parseAddrPort(addr, port string, v4 bool) (netip.AddrPort, bool) {
	a, err1 := netip.ParseAddr(addr)
	n, err2 := strconv.ParseUint(port, 10, 16)
	ok := err1 == nil && err2 == nil && a.Is4() == v4 && a.Zone() == "" && port == strconv.FormatUint(n, 10)
	return netip.AddrPortFrom(a.Unmap(), uint16(n)), ok
}

func binaryHeader(b []byte) (from, to netip.AddrPort, size int, err error) {
	if len(b) < 16 {
		return from, to, 0, ErrIncomplete
	}
	size = 16 + int(binary.BigEndian.Uint16(b[14:]))
	command, family := b[12], b[13]
	length := map[byte]int{0x11: 4, 0x21: 16}[family] // length of an address; TCP over IPv4 and IPv6
	switch {
	case command != 0x20 && command != 0x21, size > maxBinary, command == 0x21 && size < 16+2*length+4 && length > 0:
		return from, to, 0, ErrInvalid
	case command == 0x21 && (family>>4 > 3 || family&0xf > 2): // undefined address family or transport
		return from, to, 0, ErrInvalid
	case len(b) < size:
		return from, to, 0, ErrIncomplete
	case command == 0x20, length == 0: // LOCAL, or a family without IP addresses
		return from, to, size, nil
	}
	a := b[16:]
	src, _ := netip.AddrFromSlice(a[:length])
	dst, _ := netip.AddrFromSlice(a[length : 2*length])
	ports := a[2*length:]
	return netip.AddrPortFrom(src.Unmap(), binary.BigEndian.Uint16(ports)), netip.AddrPortFrom(dst.Unmap(), binary.BigEndian.Uint16(ports[2:])), size, nil
}

// Append appends the header of a protocol version, 1 or 2, to dst. If from is not valid, the header is for a connection of the proxy itself.
func Append(dst []byte, version int, from, to netip.AddrPort) []byte {
	if !from.IsValid() {
		if version == 1 {
			return append(dst, "PROXY UNKNOWN\r\n"...)
		}
		return append(append(dst, signature...), 0x20, 0, 0, 0)
	}
	src, target := from.Addr().Unmap(), to.Addr().Unmap()
	v4 := src.Is4() && target.Is4()
	if !v4 { // both addresses must have the same family
		src, target = netip.AddrFrom16(src.As16()), netip.AddrFrom16(target.As16())
	}
	if version == 1 {
		family := "PROXY TCP6 "
		if v4 {
			family = "PROXY TCP4 "
		}
		dst = append(src.AppendTo(append(dst, family...)), ' ')
		dst = append(target.AppendTo(dst), ' ')
		dst = append(strconv.AppendUint(dst, uint64(from.Port()), 10), ' ')
		return append(strconv.AppendUint(dst, uint64(to.Port()), 10), "\r\n"...)
	}
	dst = append(dst, signature...)
	if v4 {
		a, b := src.As4(), target.As4()
		dst = append(append(append(dst, 0x21, 0x11, 0, 12), a[:]...), b[:]...)
	} else {
		a, b := src.As16(), target.As16()
		dst = append(append(append(dst, 0x21, 0x21, 0, 36), a[:]...), b[:]...)
	}
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(dst, from.Port()), to.Port())
}
