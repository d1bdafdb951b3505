package proxyproto

import (
	"net/netip"
	"testing"
)

func TestParse(t *testing.T) {
	v2 := signature + "\x21\x11\x00\x0c\x0a\x00\x00\x01\x0a\x00\x00\x02\x04\xd2\x00\x50"
	for _, tc := range []struct {
		in, from, to, rest string
		err                error
	}{
		{"PROXY TCP4 10.0.0.1 10.0.0.2 1234 80\r\nGET", "10.0.0.1:1234", "10.0.0.2:80", "GET", nil},
		{"PROXY TCP6 2001:db8::1 2001:db8::2 1 65535\r\n", "[2001:db8::1]:1", "[2001:db8::2]:65535", "", nil},
		{"PROXY UNKNOWN\r\nGET", "invalid AddrPort", "invalid AddrPort", "GET", nil},
		{"PROXY UNKNOWN a b c\r\n", "invalid AddrPort", "invalid AddrPort", "", nil},
		{v2 + "GET", "10.0.0.1:1234", "10.0.0.2:80", "GET", nil},
		{signature + "\x20\x00\x00\x00GET", "invalid AddrPort", "invalid AddrPort", "GET", nil},   // LOCAL
		{signature + "\x21\x31\x00\x02xxGET", "invalid AddrPort", "invalid AddrPort", "GET", nil}, // unix
		{signature + "\x21\x11\x00\x0f" + v2[16:] + "tlvGET", "10.0.0.1:1234", "10.0.0.2:80", "GET", nil},
		{signature + "\x21\x41\x00\x00", "", "", "", ErrInvalid}, // undefined family
		{signature + "\x21\x13\x00\x00", "", "", "", ErrInvalid}, // undefined transport
		{"GET / HTTP/1.1\r\n", "", "", "", ErrNone}, {"PROX", "", "", "", ErrIncomplete}, {"", "", "", "", ErrIncomplete}, {"PROXY TCP4 10.0.0.1 ", "", "", "", ErrIncomplete},
		{"PROXY TCP4 10.0.0.1 10.0.0.2 1234 80\n", "", "", "", ErrInvalid}, {"PROXY TCP4 ::1 ::1 1234 80\r\n", "", "", "", ErrInvalid},
		{"PROXY TCP4 10.0.0.1 10.0.0.2 01234 80\r\n", "", "", "", ErrInvalid}, {"PROXY TCP4 10.0.0.1 10.0.0.2 1234 70000\r\n", "", "", "", ErrInvalid},
		{"PROXY TCP4  10.0.0.1 10.0.0.2 1234 80\r\n", "", "", "", ErrInvalid}, {"PROXY \r\n", "", "", "", ErrInvalid},
		{signature + "\x31\x11\x00\x0c", "", "", "", ErrInvalid}, {signature + "\x21\x11\x00\x04xxxx", "", "", "", ErrInvalid}, {signature + "\x21\x11\xff\xff", "", "", "", ErrInvalid},
	} {
		from, to, size, err := Parse([]byte(tc.in))
		if err != tc.err || err == nil && (from.String() != tc.from || to.String() != tc.to || tc.in[size:] != tc.rest) {
			t.Errorf("%q: got %s, %s, %d, %v, want %s, %s, %v", tc.in, from, to, size, err, tc.from, tc.to, tc.err)
		}
		if err == nil { // any part of it is incomplete
			for i := range size {
				if _, _, _, err := Parse([]byte(tc.in[:i])); err != ErrIncomplete {
					t.Errorf("%q: got %v, want incomplete", tc.in[:i], err)
				}
			}
		}
	}
}

func TestAppendIsRead(t *testing.T) {
	at := netip.MustParseAddrPort
	for _, tc := range [][2]string{{"10.0.0.1:1", "10.0.0.2:80"}, {"[2001:db8::1]:65535", "[::1]:80"}, {"10.0.0.1:1", "[2001:db8::1]:80"}, {"[::ffff:10.0.0.1]:1", "10.0.0.2:80"}} {
		for _, version := range []int{1, 2} {
			b := Append(nil, version, at(tc[0]), at(tc[1]))
			from, to, size, err := Parse(b)
			if want := netip.AddrPortFrom(at(tc[0]).Addr().Unmap(), at(tc[0]).Port()); err != nil || from != want || to != at(tc[1]) || size != len(b) {
				t.Errorf("version %d, %s: %q is read as %s, %s, %d, %v", version, tc, b, from, to, size, err)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("PROXY TCP4 10.0.0.1 10.0.0.2 1234 80\r\n"))
	f.Add([]byte(signature + "\x21\x11\x00\x0c\x0a\x00\x00\x01\x0a\x00\x00\x02\x04\xd2\x00\x50"))
	f.Fuzz(func(t *testing.T, b []byte) {
		from, to, size, err := Parse(b)
		if err == nil && (size < 1 || size > len(b) || from.IsValid() != to.IsValid()) {
			t.Errorf("%q: got %s, %s, %d", b, from, to, size)
		}
	})
}
