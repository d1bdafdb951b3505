package notify

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// The response of a sink to a test is one printable line, even if it is not HTTP.
func TestResponsesAreOneLine(t *testing.T) {
	l := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		_, _ = http.ReadRequest(bufio.NewReader(c)) // wait for the request
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\x1b[2J\x07 away\r\n\r\n")
	})
	n, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	n.Set([]notifyconf.Sink{{Name: "hooks", Timeout: 10 * time.Second,
		Webhook: &notifyconf.Webhook{URL: "http://" + l.Addr().String() + "/"}}})
	out, err := n.Test(t.Context(), "hooks", Event{Text: "x"})
	if err != nil || len(out) != 1 || out[0].Err == nil {
		t.Fatalf("%v %+v", err, out)
	}
	if got := out[0].Err.Error(); !strings.Contains(got, "[2J") || strings.ContainsAny(got, "\x1b\x07\r\n") {
		t.Errorf("%q", got)
	}
}
