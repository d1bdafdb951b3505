package comparison

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/haproxy"
	"github.com/drover-lb/drover/cli/importer/nginx"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so"

func TestNginxStream(t *testing.T) {
	if testing.Short() {
		t.Skip("compares with another program")
	}
	if _, err := os.Stat(streamModule); err != nil {
		tooltest.Missing(t, "needs the package libnginx-mod-stream")
	}
	compare(t, oldProxy{"nginx", nginxArgs, nginx.Read, generateStream, true})
}

func TestHAProxyTCP(t *testing.T) {
	if testing.Short() {
		t.Skip("compares with another program")
	}
	compare(t, oldProxy{"haproxy", haproxyArgs, haproxy.Read, generateTCP, true})
}

// connections returns a plain request and several ClientHellos from each client.
func (c choice) connections() (out []request) {
	for _, client := range []string{"127.0.0.9", "127.1.0.9", "127.1.2.9", "127.1.2.10"} {
		out = append(out, request{client: client, method: http.MethodGet, target: "/", host: "a.test"})
		for range 3 {
			host := c.of("a.test", "a.test", "b.test", "x.b.test", "c.example", "")
			if c.percent(25) {
				host = c.of(strings.ToUpper(host), strings.Replace(host, "x", "X", 1), strings.Replace(host, "test", "Test", 1))
			}
			out = append(out, request{client: client, host: host, hello: true, late: c.percent(30)})
		}
	}
	return out
}

// helloListener accepts connections that respond to a ClientHello with the port in plain text, which needs no certificate.
type helloListener struct {
	net.Listener
	port string
}

type helloConn struct {
	net.Conn
	port  string
	begun bool
}

func (l helloListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return &helloConn{Conn: c, port: l.port}, err
}

func (c *helloConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.begun && b[0] == 0x16 {
		_, _ = io.WriteString(c.Conn, c.port+"\n")
		_, _ = io.Copy(io.Discard, c.Conn)
		return 0, io.EOF
	}
	c.begun = true
	return n, err
}

// writeOnly ends a handshake after the ClientHello.
type writeOnly struct{ net.Conn }

func (writeOnly) Read([]byte) (int, error) { return 0, errors.ErrUnsupported }

func sendHello(c net.Conn, name string) outcome {
	config := &tls.Config{ServerName: name, InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
	_ = tls.Client(writeOnly{c}, config).Handshake()
	port, err := bufio.NewReader(c).ReadString('\n')
	if err != nil {
		return outcome{}
	}
	return outcome{status: http.StatusOK, server: strings.TrimSpace(port)}
}

func generateStream(c choice, _ string) string {
	access := func() string {
		return c.of("allow ", "deny ") + c.of("127.1.0.0/16", "127.1.2.0/24", "127.1.2.9", "127.0.0.9", "::1", "all") + "; "
	}
	return "load_module " + streamModule + ";\nevents {}\nstream {\nupstream app { server 127.0.0.1:9003; }\n" + c.repeat(2, access) +
		"\ngeo $inside { default 127.0.0.1:9001; 127.1.0.0/16 app; 127.1.2.0/24 " + c.of(`""`, "127.0.0.1:9002") + "; }\n" +
		"map $ssl_preread_server_name $named { hostnames; " + c.of("", "default app; ", "default $inside; ") +
		c.of("a.test", ".b.test", "*.test", `""`) + " 127.0.0.1:9001; " +
		c.of("", `c.example ""; `, `~^x\. 127.0.0.1:9002; `, `~\.b\.test$ 127.0.0.1:9002; `, "c.example $inside; ",
			`~*^x\. ""; `, `~^(?!x) 127.0.0.1:9002; `, `~[A-Z] ""; `, "x.* 127.0.0.1:9002; ") + "}\n" +
		"server { listen 8080; " + c.of("", "ssl_preread on; ", "ssl_preread on; ") + c.repeat(3, access) +
		"proxy_pass " + c.of("app", "127.0.0.1:9001", "$inside", "$named", "$named") + "; }\n}\n"
}

func generateTCP(c choice, dir string) string {
	g := haproxyGenerator{c, dir}
	_ = os.WriteFile(filepath.Join(dir, "clients"), []byte("127.1.2.0/24\n"), 0o600) // HAProxy rejects the configuration without it
	hello := func() string {
		return "{ " + c.of("req.ssl_hello_type 1", "req.ssl_sni -i a.test", "req.ssl_sni -i -m end .b.test",
			"req.ssl_sni -i b.test c.example", "req.ssl_sni -m found", "req.ssl_sni -m beg x.", "req.ssl_sni,lower a.test",
			"req.ssl_sni a.test", "req.ssl_sni b.test A.TEST", "req.ssl_sni -m end .b.test", "req.ssl_sni -i -m sub b.t",
			`req.ssl_sni -m reg ^[a-c]\.`) + " }"
	}
	anything := func() string { return c.of(g.client(), hello()) }
	rule := func(head string, term func() string) func() string {
		return func() string {
			return " " + head + c.of(" if ", " if ", " unless ") + term() + c.of("", "", " "+term(), " !"+term(), " || "+term()) + "\n"
		}
	}
	access := func(phase string, term func() string) func() string {
		return func() string { return rule("tcp-request "+phase+c.of(" accept", " reject"), term)() }
	}
	usually := func(line string) string { return c.of("", line, line, line, line, line) }
	out := "global\n nbthread 1\n maxconn 100\ndefaults\n timeout connect 1m\n timeout client 1m\n timeout server 1m\n" +
		"frontend f\n bind :8080\n" + usually(" tcp-request inspect-delay 1m\n") + c.repeat(1, access("connection", g.client)) +
		c.repeat(1, access("session", g.client)) +
		c.of("", "", " tcp-request content reject if { req.ssl_hello_type 2 }\n", " tcp-request content capture req.ssl_sni len 9\n") +
		c.repeat(2, access("content", anything)) +
		usually(" tcp-request content accept if { req.ssl_hello_type 1 }\n") + c.repeat(2, rule("use_backend two", anything)) +
		c.of("", " default_backend one\n", " default_backend one\n", " default_backend one\n")
	return out + "backend one\n" + usually(" tcp-request inspect-delay 1m\n") + c.repeat(1, access("content", anything)) +
		" server s 127.0.0.1:9001\n" +
		"backend two\n server s 127.0.0.1:9002\n"
}
