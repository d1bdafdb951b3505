package commands

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// alternating distributes connections to several servers in turn.
type alternating struct {
	net.Listener
	to   []chan net.Conn
	next atomic.Uint64
}

func (a *alternating) run() {
	for {
		c, err := a.Accept()
		if err != nil {
			return
		}
		a.to[a.next.Add(1)%uint64(len(a.to))] <- c
	}
}

// backend accepts the connections that alternating assigns to it.
type backend struct {
	net.Listener // of alternating, for its address
	conns        chan net.Conn
	closed       chan struct{}
}

func (b *backend) Accept() (net.Conn, error) {
	select {
	case c := <-b.conns:
		return c, nil
	case <-b.closed:
		return nil, net.ErrClosed
	}
}

func (b *backend) Close() error {
	select {
	case <-b.closed:
	default:
		close(b.closed)
	}
	return nil
}

// pair returns the address of two servers that may or may not share their ticket keys.
func pair(t *testing.T, share bool) (address string) {
	t.Helper()
	l := nettest.Listen(t, "tcp", "127.0.0.1:0")
	a := &alternating{Listener: l}
	for i := range 2 {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Server", fmt.Sprint("web", i))
			fmt.Fprintln(w, "hello")
		}))
		b := &backend{l, make(chan net.Conn), make(chan struct{})}
		a.to = append(a.to, b.conns)
		s.Listener.Close()
		s.Listener, s.TLS = b, new(tls.Config)
		key := [32]byte{1}
		if !share {
			key[0] = byte(2 + i)
		}
		s.TLS.SetSessionTicketKeys([][32]byte{key})
		s.StartTLS()
		t.Cleanup(s.Close)
	}
	go a.run()
	return l.Addr().String()
}

func TestTicketsCheck(t *testing.T) {
	shared, separate := pair(t, true), pair(t, false)
	file := filepath.Join(t.TempDir(), "sessions")
	for _, c := range []struct {
		args   string
		status int
		want   string
	}{
		{"--header X-Server -n 3 " + shared, 0, "TLS 1.2: 3 of 3 sessions resumed, 3 on another real server\nTLS 1.3: 3 of 3 sessions resumed, 3 on another real server\n"},
		{"--tls 1.3 " + separate, 1, "TLS 1.3: 0 of 10 sessions resumed\n"},
		{"-n 3 --save " + file + " " + shared, 0, "6 sessions saved\n"},
		{"--load " + file + " " + shared, 0, "TLS 1.2: 3 of 3 sessions resumed\nTLS 1.3: 3 of 3 sessions resumed\n"},
		{"--load " + file + " " + separate, 1, "TLS 1.2: 0 of 3 sessions resumed\nTLS 1.3: 0 of 3 sessions resumed\n"},
		{"--header X-None " + shared, 1, "the response of " + shared + " has no header X-None"},
		{"--tls 1.1 " + shared, 2, `tls ("1.1") must be 1.2 or 1.3`},
		{"-n 0 " + shared, 2, "count (0) must be between 1 and 100000"},
		{"127.0.0.1", 2, "missing port in address"},
		{"", 2, "expected one address"},
		{"--load " + file + ".not " + shared, 2, "no such file"},
	} {
		status, out, errs := drover(t.Context(), "", append([]string{"tickets", "check"}, strings.Fields(c.args)...)...)
		if status != c.status || !strings.Contains(out+errs, c.want) {
			t.Errorf("%s: status %d, %q, %q", c.args, status, out, errs)
		}
	}
}

func TestTicketsCheckCannotSave(t *testing.T) {
	status, out, errs := drover(t.Context(), "", "tickets", "check", "-n", "1", "--save", t.TempDir(), pair(t, true))
	if status == 0 || out != "" || !strings.Contains(errs, "is a directory") {
		t.Errorf("status %d, %q, %q", status, out, errs)
	}
}
