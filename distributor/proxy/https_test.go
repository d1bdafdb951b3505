package proxy

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// certificateFiles writes a certificate for db.example.com and other.example.com, and its private key.
func certificateFiles(t testing.TB) (cert, key string) {
	t.Helper()
	pair, dir := certificate(t), t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	certtest.Write(t, &pair, cert, key)
	return cert, key
}

const secureFile = `
distributor: {threads: 2, socket: ""}
timeouts: {drain: 2s}
listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}]}]
pools: [{name: app, port: %s, real_servers: [127.0.0.1], max_fails: 0}]
routes:
  - {server_name: other.example.com, answer: 204}
  - {pool: app}
`

//test:soak-distributor -connections 100000
func TestHTTPS(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		w.Header().Set("X-For", r.Header.Get("X-Forwarded-For"))
		w.Write(b)
	})
	_, at := serve(t, fmt.Sprintf(secureFile, cert, key, port))
	transport := &http.Transport{TLSClientConfig: &tls.Config{ServerName: "db.example.com", InsecureSkipVerify: true}, MaxIdleConnsPerHost: 32}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: 60 * time.Second}
	runConcurrently(t, func(seed uint64) error {
		body := content(seed, sizeOf(rand.New(rand.NewPCG(seed, 11))))
		res, err := client.Post("https://"+at+"/", "application/octet-stream", bytes.NewReader(body))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		got, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode != 200 || !bytes.Equal(got, body) || res.Header.Get("X-For") != "127.0.0.1" {
			return fmt.Errorf("%d bytes: got %d, %d bytes, %v", len(body), res.StatusCode, len(got), err)
		}
		return nil
	})

	other := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{ServerName: "other.example.com", InsecureSkipVerify: true}, DisableKeepAlives: true}}
	res, err := other.Get("https://" + at)
	if err != nil {
		t.Fatal(err)
	}
	if res.Body.Close(); res.StatusCode != 204 {
		t.Errorf("a route by server name: got %d, want 204", res.StatusCode)
	}
}

func TestIncompleteResponseOverTLS(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	port := listen(t, func(c *net.TCPConn) {
		io.ReadFull(c, make([]byte, 20))
		io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\nthe beginning")
		time.Sleep(50 * time.Millisecond) // a reset can overtake data that was written immediately before it
		c.SetLinger(0)
	})
	_, at := serve(t, fmt.Sprintf(secureFile, cert, key, port))
	c, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(20 * time.Second))
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	if got, err := io.ReadAll(c); err == nil || !strings.HasSuffix(string(got), "the beginning") {
		t.Errorf("got %q and %v, want the beginning and an error", got, err)
	}
}

// An aborted response resets the connection. A slow client must still receive all earlier responses, as without TLS.
func TestResetOverTLSKeepsEarlierResponses(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	body, broken := strings.Repeat("0123456789abcdef", 6<<10), make(chan struct{})
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/whole" {
			w.Header().Set("Content-Length", fmt.Sprint(len(body)))
			io.WriteString(w, body)
			return
		}
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\nthe beginning")
		time.Sleep(50 * time.Millisecond) // a reset can overtake data that was written immediately before it
		c.(*net.TCPConn).SetLinger(0)
		c.Close()
		close(broken)
	})
	_, at := serve(t, fmt.Sprintf(secureFile, cert, key, port))
	small := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 4096) })
	}}
	c, err := tls.DialWithDialer(&small, "tcp", at, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(20 * time.Second))
	io.WriteString(c, "GET /whole HTTP/1.1\r\nHost: a\r\n\r\nGET /broken HTTP/1.1\r\nHost: a\r\n\r\n")
	<-broken
	time.Sleep(100 * time.Millisecond) // time for the distributor to reset the connection
	got, err := io.ReadAll(c)
	if err == nil || !strings.Contains(string(got), body) || !strings.HasSuffix(string(got), "the beginning") {
		t.Errorf("got %d bytes and %v, want a complete response of %d bytes, the beginning of another one and an error", len(got), err, len(body))
	}
}

// A client that reads nothing of its response is disconnected after the timeout.
func TestTLSClientThatReadsNothing(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		for b := make([]byte, 64<<10); ; {
			if _, err := w.Write(b); err != nil {
				return
			}
		}
	})
	_, at := serve(t, strings.Replace(fmt.Sprintf(secureFile, cert, key, port), "drain: 2s", "drain: 2s, client: 200ms", 1))
	c, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	if !isReset(t, c) {
		t.Error("the connection is still open")
	}
}

// isReset waits until a connection from which the client does not read has been reset.
func isReset(t *testing.T, c *tls.Conn) bool {
	t.Helper()
	raw, err := c.NetConn().(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	open := true
	for deadline := time.Now().Add(20 * time.Second); open && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		raw.Control(func(fd uintptr) {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			open = err == nil && info.State != unix.BPF_TCP_CLOSE
		})
	}
	return !open
}

// Certificates and keys may have been saved with any text editor.
func TestCertificateEncodings(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	for _, path := range []string{cert, key} {
		plain := filetest.Read(t, path)
		for how, text := range map[string]string{"with a byte-order mark": "\ufeff" + plain, "in UTF-16": filetest.UTF16(plain)} {
			filetest.Write(t, path, text)
			if err := Check(parse(t, fmt.Sprintf(secureFile, cert, key, "1"))); err != nil {
				t.Errorf("%s %s: %v", filepath.Base(path), how, err)
			}
		}
	}
}

func TestCertificatesAreChecked(t *testing.T) {
	t.Parallel()
	_, key := certificateFiles(t)
	cert, _ := certificateFiles(t)
	if err := Check(parse(t, fmt.Sprintf(secureFile, cert, key, "1"))); err == nil || !strings.Contains(err.Error(), "private key does not match") {
		t.Errorf("a key of another certificate: got %v", err)
	}
}
