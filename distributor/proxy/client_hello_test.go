package proxy

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"testing"
)

// speaker is a connection that returns some data, and records what is sent. crypto/tls uses no other method of it.
type speaker struct {
	net.Conn
	received bytes.Buffer
	sent     []byte
}

func (s *speaker) Read(b []byte) (int, error) { return s.received.Read(b) }

func (s *speaker) Write(b []byte) (int, error) {
	s.sent = append(s.sent, b...)
	return len(b), nil
}

// clientHello returns a ClientHello.
func clientHello(t testing.TB, name string, protocols ...string) []byte {
	t.Helper()
	s := &speaker{}
	if err := tls.Client(s, &tls.Config{ServerName: name, NextProtos: protocols}).Handshake(); err == nil || len(s.sent) < 100 {
		t.Fatalf("%d bytes, %v", len(s.sent), err)
	}
	return s.sent
}

// inRecords splits a ClientHello into records of the given size.
func inRecords(b []byte, size int) (out []byte) {
	for part := range slices.Chunk(b[5:], size) {
		out = append(append(out, b[0], b[1], b[2], byte(len(part)>>8), byte(len(part))), part...)
	}
	return out
}

func TestHello(t *testing.T) {
	t.Parallel()
	whole := clientHello(t, "db.example.com", "h2", "postgresql")
	spread := inRecords(whole, 100)
	for name, b := range map[string][]byte{
		"whole": whole, "in records of 100 bytes": spread,
		"with early data": slices.Concat(whole, []byte{20, 3, 3, 0, 1, 1, 23, 3, 3, 0, 9, 'e', 'a'}),
	} {
		h, err := readHello(b)
		if err != nil || string(h.name) != "db.example.com" || !slices.Equal(h.protocols, []string{"h2", "postgresql"}) {
			t.Errorf("%s: got %+v, %v", name, h, err)
		}
	}
	for _, b := range [][]byte{whole, spread} {
		for n := range b {
			if _, err := readHello(b[:n]); n > 0 && !errors.Is(err, errPartialHello) {
				t.Fatalf("%d of %d bytes: %v", n, len(b), err)
			}
		}
	}
	if _, err := readHello([]byte("GET / HTTP/1.1\r\n")); err == nil || errors.Is(err, errPartialHello) {
		t.Errorf("a request without TLS: %v", err)
	}
}

// helloWith returns a ClientHello with extensions, each of which is given as its type and a list.
func helloWith(extensions ...string) []byte {
	sized := func(s string) string { return string([]byte{byte(len(s) >> 8), byte(len(s))}) + s }
	all := ""
	for _, x := range extensions {
		all += "\x00" + x[:1] + sized(sized(x[1:]))
	}
	return []byte("\x16\x03\x01" + sized("\x01\x00"+sized("\x03\x03"+string(make([]byte, 33))+sized("\x13\x01")+"\x01\x00"+sized(all))))
}

// A server behind the distributor must not read another name or protocol than the routes.
func TestAmbiguousHellos(t *testing.T) {
	t.Parallel()
	const name, protocol = "\x00\x00\x00\x01a", "\x10\x02h2"
	for _, tc := range []struct {
		name  string
		hello []byte
		valid bool
	}{
		{"both", helloWith(name, protocol), true},
		{"neither", helloWith(), true},
		{"two extensions with names", helloWith(name, name), false},
		{"two names", helloWith(name + name[1:]), false},
		{"final dot", helloWith("\x00\x00\x00\x02a."), false},
		{"empty name", helloWith("\x00\x00\x00\x00"), false},
		{"truncated name", helloWith("\x00\x00\x00\x02a"), false},
		{"two extensions with protocols", helloWith(protocol, protocol), false},
		{"empty protocol", helloWith("\x10\x00"), false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if _, err := readHello(tc.hello); (err == nil) != tc.valid || (helloOfLibrary(tc.hello) != nil) != tc.valid {
				t.Errorf("got %v, and %+v from crypto/tls", err, helloOfLibrary(tc.hello))
			}
		})
	}
}

// helloOfLibrary returns what crypto/tls reads; nil if it rejects the ClientHello.
func helloOfLibrary(b []byte) (h *hello) {
	s := new(speaker)
	s.received.Write(b)
	_ = tls.Server(s, &tls.Config{GetConfigForClient: func(info *tls.ClientHelloInfo) (*tls.Config, error) {
		h = &hello{name: []byte(info.ServerName), protocols: info.SupportedProtos}
		return nil, errors.ErrUnsupported
	}}).Handshake()
	return h
}

// FuzzHello checks that a ClientHello is read as by crypto/tls, which also validates other extensions, and regardless of the data after it.
func FuzzHello(f *testing.F) {
	whole := clientHello(f, "db.example.com", "h2")
	f.Add(whole)
	f.Add(inRecords(whole, 50))
	f.Add(helloWith("\x00\x00\x00\x01a", "\x10\x02h2"))
	f.Add([]byte{22, 3, 1, 0, 0, 22, 3, 1, 0, 1, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := readHello(b)
		if (h == nil) == (err == nil) {
			t.Fatalf("got %+v and %v", h, err)
		}
		_, incomplete := helloEnd(b) // crypto/tls also skips alerts
		if want := helloOfLibrary(b); want != nil && incomplete == nil &&
			(h == nil || !bytes.Equal(want.name, h.name) || !slices.Equal(want.protocols, h.protocols)) {
			t.Fatalf("got %+v and %v, but crypto/tls reads %+v", h, err, want)
		}
		if err != nil {
			return
		}
		again, err := readHello(append(bytes.Clone(b), 23, 3, 3, 0, 1, 'x'))
		if err != nil || !bytes.Equal(again.name, h.name) || !slices.Equal(again.protocols, h.protocols) {
			t.Errorf("got %+v, but with early data %+v, %v", h, again, err)
		}
	})
}
