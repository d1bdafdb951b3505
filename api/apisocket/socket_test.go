package apisocket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run/d.sock")
	l, err := Listen(path)
	must(t, err)
	if fi, err := os.Stat(path); err != nil || fi.Mode().Perm() != SocketMode {
		t.Errorf("%v, %v", fi, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		done <- Serve(ctx, l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }))
	}()
	client := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", path)
	}}}
	resp, err := client.Get("http://x/")
	must(t, err)
	b, err := io.ReadAll(resp.Body)
	must(t, err, resp.Body.Close())
	if string(b) != "hello" {
		t.Errorf("got %q", b)
	}
	if _, err := Listen(path); err == nil || !strings.Contains(err.Error(), "another process uses it") {
		t.Errorf("a second listener: %v", err)
	}
	client.CloseIdleConnections()
	cancel()
	must(t, <-done)
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket was not removed: %v", err)
	}

	// Only a socket left by a killed process is replaced.
	dead, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	must(t, err)
	dead.SetUnlinkOnClose(false)
	must(t, dead.Close())
	l, err = Listen(path)
	must(t, err)
	must(t, l.Close())
	must(t, os.WriteFile(path, []byte("mine"), 0o600))
	if _, err := Listen(path); err == nil || !strings.Contains(err.Error(), "not a socket") {
		t.Errorf("a file in the way: %v", err)
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	must(t, err)
	if len(entries) != 1 {
		t.Errorf("left behind: %v", entries)
	}
}

// Opening the socket is retried after a failure.
func TestServeSocketRetries(t *testing.T) {
	path := filepath.Join(t.TempDir(), "d.sock")
	must(t, os.WriteFile(path, nil, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	run := ServeSocket(ctx, path, slog.New(slog.DiscardHandler), http.NotFoundHandler())
	done := make(chan struct{})
	go func() { defer close(done); run() }()
	must(t, os.Remove(path))
	polltest.Until(t, "it answers", func() bool {
		c, err := net.Dial("unix", path)
		if err == nil {
			c.Close()
		}
		return err == nil
	})
	cancel()
	<-done
}
