package proxy

import (
	"bufio"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/logtest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// The server supports only TLS 1.2 with RSA key exchange, has a pinned certificate without alternative names, and renegotiates before each
// response.
func TestOldTLSServer(t *testing.T) {
	t.Parallel()
	tooltest.Path(t, "openssl")
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := certtest.Sign(&x509.Certificate{Subject: pkix.Name{CommonName: "app"}}, key, nil)
	if err != nil {
		t.Fatal(err)
	}
	cert, server, at := filepath.Join(t.TempDir(), "cert"), nettest.Free(t).String(), nettest.Free(t)
	certtest.Write(t, &pair, cert, cert+".key")
	cmd := exec.CommandContext(t.Context(), "openssl", "s_server", "-accept", server, "-cert", cert, "-key", cert+".key", "-state", "-tls1_2",
		"-cipher", "AES128-GCM-SHA256")
	var output logtest.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	polltest.Until(t, "the server listens", func() bool {
		c, err := net.Dial("tcp", server)
		return err == nil && c.Close() == nil
	})
	f, err := distconf.Parse("f", fmt.Appendf(nil, `
distributor: {threads: 1}
listeners: [{address: 127.0.0.1, port: %d}]
pools: [{name: app, protocol: https, tls: {server_name: app, ca: %s}, real_servers: ["%s"]}]
routes: [{pool: app}]`, at.Port(), cert, server))
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(f, nil, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	runtest.Start(t, p.Run)
	await := func(text string, n int) {
		polltest.Until(t, "the server has printed "+text, func() bool { return strings.Count(output.String(), text) >= n })
	}
	client := nettest.Dial(t, at.String())
	responses := bufio.NewReader(client)
	for i := range 2 {
		_, _ = io.WriteString(client, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\n")
		await("POST /", i+1)
		_, _ = io.WriteString(input, "r\n")
		await("write finished", i+2)
		_, _ = io.WriteString(client, "BODY")
		await("BODY", i+1)
		_, _ = io.WriteString(input, "HTTP/1.1 204 No Content\r\n\r\n")
		if res, err := http.ReadResponse(responses, nil); err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusNoContent {
			t.Fatalf("got %v, %v", res, err)
		}
	}
}
