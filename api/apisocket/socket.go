// Package apisocket serves HTTP on the Unix socket of a daemon, and identifies the user of each request.
package apisocket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"time"

	"github.com/drover-lb/drover/internal/access/origin"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// SocketMode permits the owner and group of the socket to connect.
	SocketMode = 0o660
	// SocketGroup is that group, if it exists.
	SocketGroup = "drover"
)

// Listen opens a Unix socket for HTTP at path, and creates its directory if necessary. It replaces a socket left by a
// dead process, but not one that is in use. A symbolic link is followed, so that the socket can be in a directory in
// which an unprivileged daemon may create files.
func Listen(path string) (net.Listener, error) {
	if target, err := os.Readlink(path); err == nil {
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		path = target
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("failed to create the directory of the status socket: %w", err)
	}
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		c.Close()
		return nil, fmt.Errorf("status socket %q: another process uses it", path)
	}
	if fi, err := os.Lstat(path); err == nil && fi.Mode().Type() != fs.ModeSocket {
		return nil, fmt.Errorf("status socket %q: the path exists and is not a socket", path)
	}
	// Create it under a temporary name, so that its permissions are never too wide.
	tmp := path + "." + strconv.Itoa(os.Getpid())
	if len(tmp) > 107 { // sun_path
		tmp = path
	}
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("failed to remove an old status socket: %w", err)
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: tmp, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("failed to open the status socket: %w", err)
	}
	l.SetUnlinkOnClose(false)
	setGroup(tmp, SocketGroup)
	err = os.Chmod(tmp, SocketMode)
	if err == nil && tmp != path {
		err = os.Rename(tmp, path)
	}
	if err != nil {
		l.Close()
		os.Remove(tmp)
		return nil, fmt.Errorf("failed to put the status socket in place: %w", err)
	}
	return &listener{Listener: l, path: path}, nil
}

// setGroup sets the group of a file, if the group exists and this process may do so.
func setGroup(path, group string) {
	g, err := user.LookupGroup(group)
	if err != nil {
		return
	}
	if id, err := strconv.Atoi(g.Gid); err == nil {
		_ = os.Chown(path, -1, id)
	}
}

// listenRetry is the delay before opening a socket is retried.
const listenRetry = time.Second

// ServeSocket opens a Unix socket at path, and returns a function that serves HTTP requests there until ctx ends. If the socket cannot be
// opened, it logs the error and retries, because the daemon can work without it.
func ServeSocket(ctx context.Context, path string, log *slog.Logger, h http.Handler) (run func()) {
	l, err := Listen(path)
	return func() {
		const unopened = "cannot open the status socket; retrying"
		for logged := ""; err != nil; l, err = Listen(path) {
			if logged != err.Error() {
				logged = err.Error()
				problem.Remark.Log(log, unopened, err)
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(listenRetry):
			}
		}
		problem.Remark.Log(log, unopened, nil)
		if err := Serve(ctx, l, h); err != nil {
			problem.DaemonFault.Log(log, "the status socket is closed", err)
		}
	}
}

// listener removes its socket when it is closed.
type listener struct {
	net.Listener
	path string
}

func (l *listener) Close() error {
	os.Remove(l.path)
	return l.Listener.Close()
}

// Serve serves HTTP requests from l until ctx ends. It rejects requests from web pages of other sites, and limits the duration of every step.
func Serve(ctx context.Context, l net.Listener, h http.Handler) error {
	s := &http.Server{
		Handler:           origin.ProtectSocket(h),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
		ConnContext:       withCaller,
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		<-ctx.Done()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if s.Shutdown(ctx) != nil {
			s.Close()
		}
	}()
	err := s.Serve(l)
	if !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("failed to serve the status socket: %w", err)
	}
	<-done
	return nil
}
