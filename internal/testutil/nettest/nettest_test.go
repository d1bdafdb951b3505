package nettest

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFree(t *testing.T) {
	at := Free(t).String()
	if c, err := net.Dial("tcp", at); err == nil {
		c.Close()
		t.Errorf("something listens on %s", at)
	}
	Serve(t, "tcp", at, func(c net.Conn) { io.WriteString(c, "a") })
	if b, err := io.ReadAll(Dial(t, at)); string(b) != "a" || err != nil {
		t.Errorf("got %q, %v", b, err)
	}
}

func TestFreeReservesOtherAddresses(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 2}, Port: int(Free(t).Port())}); !errors.Is(err, unix.EADDRINUSE) {
		t.Errorf("got %v, want EADDRINUSE", err)
	}
}

// A server that keeps the connection reads the rest of the body before it responds.
func TestForwardDeliversRejection(t *testing.T) {
	socket, rejected := filepath.Join(t.TempDir(), "s"), make(chan bool, 1)
	ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rejected <- r.Close
		w.WriteHeader(http.StatusMethodNotAllowed)
	}))
	w := httptest.NewRecorder()
	Forward(socket).ServeHTTP(w, httptest.NewRequest(http.MethodPut, "/", strings.NewReader("{}")))
	if closes := <-rejected; closes || w.Code != http.StatusMethodNotAllowed {
		t.Errorf("status %d, and the server was asked to close: %v; want 405 and false", w.Code, closes)
	}
}
