package notify

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

const (
	// stalledSize is the least size of what a stalled attempt sends. It exceeds the relay's window, and fits into the sender's buffer.
	stalledSize = 30 << 10
	// stalledBeginning is more than any command or handshake has.
	stalledBeginning = 4 << 10
)

// stallingRelay passes one connection to a server. Once its client has sent stalledBeginning, it reads no more, so that the rest remains
// in the sender's kernel as it does in a partition.
type stallingRelay struct {
	net.Listener
	stalled chan net.Conn
}

func newStallingRelay(t *testing.T, server string) *stallingRelay {
	t.Helper()
	r, upstream := &stallingRelay{stalled: make(chan net.Conn, 1)}, nettest.Dial(t, server)
	r.Listener = nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		go func() { _, _ = io.Copy(c, upstream) }()
		if _, err := io.CopyN(upstream, c, stalledBeginning); err == nil {
			r.stalled <- c
			<-t.Context().Done()
		}
	})
	onSocket(t, r.Listener.(syscall.Conn), func(fd int) error {
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, stalledBeginning)
	})
	return r
}

func onSocket(t *testing.T, socket syscall.Conn, call func(fd int) error) {
	t.Helper()
	raw, err := socket.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if closed := raw.Control(func(fd uintptr) { err = call(int(fd)) }); closed != nil || err != nil {
		t.Fatal(closed, err)
	}
}

func isReset(t *testing.T, c net.Conn) bool {
	t.Helper()
	var info *unix.TCPInfo
	onSocket(t, c.(syscall.Conn), func(fd int) (err error) {
		info, err = unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		return err
	})
	return info.State == unix.BPF_TCP_CLOSE
}

// abandon lets an attempt time out while it is stalled, and fails if the rest still arrives.
func (r *stallingRelay) abandon(t *testing.T, send func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- send(ctx) }()
	select {
	case err := <-result:
		t.Fatalf("the attempt has ended without a stall: %v", err)
	case c := <-r.stalled:
		defer time.AfterFunc(200*time.Millisecond, cancel).Stop()
		if err := <-result; err == nil {
			t.Fatal("a stalled attempt has succeeded")
		}
		polltest.Until(t, "the sender resets the connection", func() bool { return isReset(t, c) }) // another goroutine may be closing it
		if n, err := io.Copy(io.Discard, c); stalledBeginning+n >= stalledSize {
			t.Errorf("the remaining %d bytes have arrived after the end of the attempt (%v)", n, err)
		}
	}
}

func TestAbandonedRequestDoesNotArriveLater(t *testing.T) {
	for _, protocol := range []string{"http", "https", "h2"} {
		t.Run(protocol, func(t *testing.T) {
			srv := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
			}))
			srv.EnableHTTP2, srv.Config.ErrorLog = protocol == "h2", log.New(io.Discard, "", 0)
			t.Cleanup(srv.Close)
			relay := newStallingRelay(t, srv.Listener.Addr().String())
			set := &notifyconf.Webhook{URL: "http://" + relay.Addr().String()}
			if protocol == "http" {
				srv.Start()
			} else {
				srv.StartTLS()
				set.URL = "https://" + relay.Addr().String()
				cert, _ := certtest.PEM(&srv.TLS.Certificates[0])
				set.CA = write(t, string(cert), 0o600)
			}
			w := newWebhook(set, "")
			if err := w.send(t.Context(), []*Event{event("the next event reuses this connection")}); err != nil {
				t.Fatal(err)
			}
			large := event("down")
			large.Service = strings.Repeat("x", stalledSize)
			relay.abandon(t, func(ctx context.Context) error { return w.send(ctx, []*Event{large}) })
		})
	}
}

func TestAbandonedMailDoesNotArriveLater(t *testing.T) {
	s := mailServer(t, new(server))
	relay := newStallingRelay(t, s.listener.Addr().String())
	list := slices.Repeat([]*Event{event(strings.Repeat("x", 1<<10))}, stalledSize>>10)
	relay.abandon(t, func(ctx context.Context) error { return mailTo(relay, nil).send(ctx, list) })
}

func TestAnsweredRequestEndsWithoutAReset(t *testing.T) {
	ended := make(chan error, 1)
	l := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		_, err := http.ReadRequest(bufio.NewReader(c))
		if err == nil {
			_, _ = io.WriteString(c, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
			_, err = io.Copy(io.Discard, c)
		}
		ended <- err
	})
	w := newWebhook(&notifyconf.Webhook{URL: "http://" + l.Addr().String()}, "")
	if err := errors.Join(w.send(t.Context(), []*Event{event("down")}), <-ended); err != nil {
		t.Error(err)
	}
}

func TestAnsweredMailEndsWithoutAReset(t *testing.T) {
	const untilRecipient = "220 test\r\n250 hello\r\n250 sender\r\n"
	for name, replies := range map[string]string{
		"accepted":          "250 recipient\r\n354 go on\r\n250 taken\r\n221 bye\r\n",
		"refused recipient": "450 greylisted\r\n",
		"refused text":      "250 recipient\r\n354 go on\r\n554 spam\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			ended := make(chan error, 1)
			l := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
				_, _ = io.WriteString(c, untilRecipient+replies)
				_, err := io.Copy(io.Discard, c)
				ended <- err
			})
			m := mailTo(l, func(set *notifyconf.Mail) { set.To = set.To[:1] })
			if err := m.send(t.Context(), []*Event{event("down")}); (err == nil) != (name == "accepted") {
				t.Errorf("the attempt has returned %v", err)
			}
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}
