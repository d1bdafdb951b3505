package loop

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
)

// echoing sends back all received data.
type echoing struct{ Conn }

func (e *echoing) Data(b []byte) { e.Write(b) }
func (e *echoing) End()          { e.Close() }
func (e *echoing) Lost(error)    {}
func (e *echoing) Drained()      {}
func (e *echoing) Passed()       {}
func (e *echoing) Expired()      {}

// slowly writes a few bytes at a time.
type slowly struct {
	net.Conn
	size int
}

func (s slowly) Write(b []byte) (int, error) {
	for i := 0; i < len(b); i += s.size {
		if _, err := s.Conn.Write(b[i:min(i+s.size, len(b))]); err != nil {
			return i, err
		}
		time.Sleep(time.Microsecond) // prevents the pieces from arriving together
	}
	return len(b), nil
}

// TestTLSInPieces sends records in pieces of various sizes. crypto/tls must wait for the rest of a record after an error that is Temporary.
// If a version of Go changes this, the test fails.
func TestTLSInPieces(t *testing.T) {
	cfg := &tls.Config{Certificates: []tls.Certificate{certtest.New(t, &x509.Certificate{DNSNames: []string{"a"}}, nil)}, DynamicRecordSizingDisabled: true}
	l, err := New(0, Probe() == nil, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- l.Run() }()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, size := range []int{1, 1000, 1 << 20} {
			body := bytes.Repeat([]byte("0123456789"), 2000) // needs two records
			if size == 1 {
				body = body[:200]
			}
			t.Run(fmt.Sprintf("%s by %d", tls.VersionName(version), size), func(t *testing.T) {
				fd, peer := pairOf(t)
				file := os.NewFile(uintptr(peer), "peer")
				c, err := net.FileConn(file)
				if err != nil {
					t.Fatal(err)
				}
				file.Close()
				defer c.Close()
				c.SetDeadline(time.Now().Add(30 * time.Second))
				l.Do(func() {
					e := new(echoing)
					if err := l.Adopt(&e.Conn, fd, e); err != nil {
						t.Error(err)
					}
					e.Secure(cfg, func(_ tls.ConnectionState, err error) {
						if err != nil {
							t.Error(err)
						}
					})
				})
				client := tls.Client(slowly{c, size}, &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
				go func() {
					client.Write(body)
					client.CloseWrite()
				}()
				if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, body) {
					t.Errorf("got %d bytes and %v, want %d", len(got), err, len(body))
				}
			})
		}
	}
	l.Do(l.Finish)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}
