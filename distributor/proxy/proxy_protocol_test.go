package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/proxyproto"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// firstLine is a server that responds with the first line that it receives, without the line end, and closes the connection.
func firstLine(t *testing.T) string {
	t.Helper()
	return listen(t, func(c *net.TCPConn) {
		r := bufio.NewReader(c)
		line, _ := r.ReadString('\n')
		if strings.HasPrefix(line, "PROXY") {
			next, _ := r.ReadString('\n')
			line += next
		}
		fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(line), line)
	})
}

func TestProxyProtocol(t *testing.T) {
	back := firstLine(t)
	file := fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
listeners: [{address: 127.0.0.1, port: PORT, proxy_from: [127.0.0.0/8]%%s}]
pools: [{name: a, port: %s, send_proxy: v1, real_servers: [127.0.0.1]}]
routes: [{pool: a}]
`, back)
	for _, protocol := range []string{"http", "tcp"} {
		_, at := serve(t, fmt.Sprintf(file, ", protocol: "+protocol))
		v2 := proxyproto.Append(nil, 2, netip.MustParseAddrPort("[2001:db8::1]:5"), netip.MustParseAddrPort("[::1]:80"))
		for header, want := range map[string]string{
			"PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n": "PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\nGET / HTTP/1.1\r\n",
			string(v2): "PROXY TCP6 2001:db8::1 ::1 5 80\r\nGET / HTTP/1.1\r\n",
			"":         "",
		} {
			c := nettest.Dial(t, at)
			for _, b := range []byte(header + "GET / HTTP/1.1\r\nHost: a\r\n\r\n") {
				c.Write([]byte{b})
			}
			got := ""
			if res, err := http.ReadResponse(bufio.NewReader(c), nil); err == nil && res.StatusCode == 200 {
				b, _ := io.ReadAll(res.Body)
				got = string(b)
			}
			c.Close()
			if got != want {
				t.Errorf("%s, header %q: the server got %q, want %q", protocol, header, got, want)
			}
		}
	}
}

func TestProxyProtocolBeforeTLS(t *testing.T) {
	cert, key := certificateFiles(t)
	port := backend(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Header.Get("X-Forwarded-For")) })
	p, at := serve(t, strings.Replace(fmt.Sprintf(secureFile, cert, key, port), "protocol: https", "protocol: https, proxy_from: [127.0.0.0/8]", 1))
	sessions := tls.NewLRUClientSessionCache(1)
	for _, row := range []struct{ header, protocol, want string }{
		{"PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n", "http/1.1", "192.0.2.1"},
		{"PROXY TCP4 192.0.2.3 192.0.2.2 1234 80\r\n", "h2", "192.0.2.3"},
		{"", "h2", ""},
	} {
		tr := &http.Transport{ForceAttemptHTTP2: true, DialTLSContext: func(_ context.Context, _, _ string) (net.Conn, error) {
			c, err := net.Dial("tcp", at)
			if err != nil {
				return nil, err
			}
			io.WriteString(c, row.header)
			s := tls.Client(c, &tls.Config{InsecureSkipVerify: true, ServerName: "a", NextProtos: []string{row.protocol}, ClientSessionCache: sessions})
			return s, s.Handshake()
		}}
		got := ""
		if res, err := (&http.Client{Transport: tr, Timeout: 20 * time.Second}).Get("https://" + at); err == nil {
			b, _ := io.ReadAll(res.Body)
			res.Body.Close()
			got = string(b)
		}
		tr.CloseIdleConnections()
		if got != row.want {
			t.Errorf("%s after %q: the server received %q, want %q", row.protocol, row.header, got, row.want)
		}
	}
	if r := p.Stats().Read(); r.HandshakesFull != 1 || r.HandshakesResumed != 1 {
		t.Errorf("got %d full and %d resumed handshakes, want one of each", r.HandshakesFull, r.HandshakesResumed)
	}
}
