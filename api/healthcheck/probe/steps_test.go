package probe

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// greeter sends a greeting in two parts, and then echoes lines in upper case.
func greeter(c net.Conn) {
	_, _ = io.WriteString(c, "* O")
	_, _ = io.WriteString(c, "K ready\r\n")
	for s := bufio.NewScanner(c); s.Scan(); {
		_, _ = io.WriteString(c, strings.ToUpper(s.Text())+"\n")
	}
}

func TestSteps(t *testing.T) {
	text := serve(t, greeter)
	echo := serve(t, func(c net.Conn) { _, _ = io.Copy(c, c) })
	site := httptest.NewTLSServer(nil)
	t.Cleanup(site.Close)
	secure := serve(t, func(c net.Conn) { greeter(tls.Server(c, &tls.Config{Certificates: site.TLS.Certificates})) })
	endless := say(t, strings.Repeat("y", 1<<20))
	ends := serve(t, func(c net.Conn) { _, _ = io.WriteString(c, "-ERR\xff\r\n"); _ = c.Close() })
	for _, tc := range []struct{ check, addr, want string }{
		{`type: tcp, expect: '^\* OK'`, text, ""},
		{`type: tcp, steps: [{expect: 'ready\r\n'}, {send: 'a\r\n', expect: '^A\n'}, {send: "b\n", expect: ^B}, {send: quit}]`, text, ""},
		{`type: tls, verify: false, steps: [{expect: '\n'}, {send: 'a\n', expect: ^A}]`, secure, ""},
		{`type: tcp, send: '\x00\xff\x0a\\', expect: '^\x00\xff.\\$'`, echo, ""},
		{`type: tcp, send: "\x00\xd2", expect: '^\x00\xd2$'`, echo, ""},
		{`type: tcp, steps: [{send: '\xd2', expect: "^\xd2$"}]`, echo, ""},
		{`type: tcp, send: "ü", expect: '^\xc3\xbc$'`, echo, ""},
		{`type: tcp, send: '\xc3\xbc', expect: ^ü$`, echo, ""},
		{`type: tcp, expect: '^\+OK'`, ends, `received '-ERR\xff\r\n', expected '^\+OK'`},
		{`type: tcp, steps: [{expect: ERR}, {expect: ERR}]`, ends, `step 2: received '\xff\r\n', expected 'ERR'`},
		{`type: tcp, expect: n`, endless, "bytes in all), expected 'n'"},
	} {
		got := ask(t, "{path: rip, timeout: 20s, "+tc.check+"}", tc.addr)
		if !strings.HasSuffix(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", tc.check, got, tc.want)
		}
	}
	if got := ask(t, "{type: tcp, path: rip, timeout: 50ms, expect: x}", silent(t)); got != "connected, but no complete greeting within 50ms" {
		t.Errorf("a silent server: %q", got)
	}
}

func TestUDPWithoutReply(t *testing.T) {
	quiet := udpServer(t, func([]byte) [][]byte { return nil })
	echo := udpServer(t, func(b []byte) [][]byte { return [][]byte{b} })
	for _, tc := range []struct{ check, addr, want string }{
		{"require_reply: false, timeout: 50ms", quiet, ""},
		{"require_reply: false, timeout: 5s, send: x", nettest.RefusingUDP(t), "connection refused"},
		{"require_reply: false, timeout: 5s, send: x, expect: y", echo, `received 'x', expected 'y'`},
		{`timeout: 5s, steps: [{send: '\xe3\0', expect: '^\xe3\x00$'}]`, echo, ""},
		{`timeout: 5s, send: '\n', expect: '^\\n$'`, echo, ""}, // the key send of udp has no escapes
	} {
		if got := ask(t, "{type: udp, path: rip, "+tc.check+"}", tc.addr); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.check, got, tc.want)
		}
	}
}

func TestDNSOverTCP(t *testing.T) {
	server := serve(t, func(c net.Conn) {
		var length uint16
		_ = binary.Read(c, binary.BigEndian, &length)
		b := make([]byte, length)
		var m dnsmessage.Message
		if _, err := io.ReadFull(c, b); err != nil || m.Unpack(b) != nil {
			return
		}
		m.Response = true
		if m.Questions[0].Name.String() == "sick." {
			m.RCode = dnsmessage.RCodeServerFailure
		}
		b, _ = m.Pack()
		_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	})
	for check, want := range map[string]string{"": "", ", name: sick": "ServerFailure for sick.", ", protocol: udp": "connection refused"} {
		if got := ask(t, "{type: dns, path: rip, timeout: 5s"+check+"}", server); got != want {
			t.Errorf("%s: got %q, want %q", check, got, want)
		}
	}
}
