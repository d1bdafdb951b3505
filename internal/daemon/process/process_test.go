package process

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/textfile"
)

func TestNewLogger(t *testing.T) {
	var b bytes.Buffer
	log, err := NewLogger(&b, "warn", "json")
	if err != nil {
		t.Fatal(err)
	}
	log.Info("quiet")
	log.Warn("loud", "n", 7)
	var line struct {
		Level, Msg string
		N          int
	}
	if err := json.Unmarshal(b.Bytes(), &line); err != nil || line.Msg != "loud" || line.Level != "WARN" || line.N != 7 {
		t.Errorf("got %s, %v", b.String(), err)
	}
	for _, bad := range [][2]string{{"loud", "text"}, {"info", "xml"}, {"INFO", "text"}, {"", ""}} {
		if _, err := NewLogger(&b, bad[0], bad[1]); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

// init acquires a lock if the test binary was started for that, and holds it until standard input ends.
func init() {
	if dir := os.Getenv("DROVER_TEST_LOCK"); dir != "" {
		if _, err := Lock(dir, "x"); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		fmt.Println("locked")
		_, _ = io.Copy(io.Discard, os.Stdin)
		select {}
	}
}

// A daemon starts even if its state directory is not writable, and the lock still admits only one.
func TestLockWithoutFile(t *testing.T) {
	for _, had := range []bool{false, true} { // true if an earlier start could write the file
		dir := t.TempDir()
		if had {
			unlock, err := Lock(dir, "x")
			if err != nil {
				t.Fatal(err)
			}
			unlock()
		}
		mount := func(flags uintptr) {
			t.Helper()
			if err := unix.Mount(dir, dir, "", flags, ""); err != nil {
				t.Skipf("needs CAP_SYS_ADMIN to mount a directory read-only: %v", err)
			}
		}
		mount(unix.MS_BIND)
		t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
		mount(unix.MS_BIND | unix.MS_REMOUNT | unix.MS_RDONLY)
		unlock, err := Lock(dir, "x")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Lock(dir, "x"); !errors.Is(err, ErrLocked) {
			t.Errorf("locked twice: %v", err)
		}
		mount(unix.MS_BIND | unix.MS_REMOUNT)
		if _, err := Lock(dir, "x"); !errors.Is(err, ErrLocked) {
			t.Errorf("locked twice, the second time with a file: %v", err)
		}
		unlock()
		if unlock, err = Lock(dir, "x"); err != nil {
			t.Error(err)
		} else {
			unlock()
		}
	}
}

func TestLock(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run/drover")
	unlock, err := Lock(dir, "x")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Lock(dir, "y"); err != nil {
		t.Errorf("another name: %v", err)
	}
	_, err = Lock(dir, "x")
	if want := fmt.Sprintf("process %d holds ", os.Getpid()); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	unlock()

	// The kernel releases the lock of a killed process.
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "DROVER_TEST_LOCK="+dir)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 7)
	if _, err := io.ReadFull(out, b); err != nil || string(b) != "locked\n" {
		t.Fatalf("%q, %v", b, err)
	}
	if _, err := Lock(dir, "x"); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), fmt.Sprintf("process %d ", cmd.Process.Pid)) {
		t.Errorf("got %v", err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	unlock, err = Lock(dir, "x")
	if err != nil {
		t.Fatal(err)
	}
	unlock()
}

// watching counts the calls from a Watch on path.
func watching(t *testing.T, path string, since ...Signature) (calls func() int) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	n := make(chan struct{}, 1000)
	var wg sync.WaitGroup
	wg.Go(func() {
		Watch(ctx, path, slog.New(slog.DiscardHandler), func() { n <- struct{}{} }, since...)
	})
	t.Cleanup(func() { cancel(); wg.Wait() })
	return func() int { return len(n) }
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestWatch(t *testing.T) {
	t.Parallel()
	write := func(path, s string) error { return os.WriteFile(path, []byte(s), 0o644) }
	for _, tc := range []struct {
		name    string
		setup   func(dir string) (path string, err error)
		changes []func(dir string) error
	}{
		{"written in place", func(dir string) (string, error) {
			return dir + "/f", write(dir+"/f", "1")
		}, []func(string) error{
			func(dir string) error { return write(dir+"/f", "22") },
			func(dir string) error { return write(dir+"/f", "333") },
		}},
		{"replaced by a rename", func(dir string) (string, error) {
			return dir + "/f", write(dir+"/f", "1")
		}, []func(string) error{
			func(dir string) error { return errors.Join(write(dir+"/.f", "2"), os.Rename(dir+"/.f", dir+"/f")) },
			func(dir string) error { return errors.Join(write(dir+"/.f", "3"), os.Rename(dir+"/.f", dir+"/f")) },
		}},
		{"removed and made anew", func(dir string) (string, error) {
			return dir + "/f", write(dir+"/f", "1")
		}, []func(string) error{
			func(dir string) error {
				err := os.Remove(dir + "/f")
				time.Sleep(2 * watchQuiet)
				return errors.Join(err, write(dir+"/f", "1"))
			},
		}},
		{"links swapped as Kubernetes does", func(dir string) (string, error) {
			return dir + "/f", errors.Join(
				os.Mkdir(dir+"/..1", 0o755), write(dir+"/..1/f", "1"),
				os.Symlink("..1", dir+"/..data"), os.Symlink("..data/f", dir+"/f"))
		}, []func(string) error{
			func(dir string) error {
				return errors.Join(
					os.Mkdir(dir+"/..2", 0o755), write(dir+"/..2/f", "2"),
					os.Symlink("..2", dir+"/..tmp"), os.Rename(dir+"/..tmp", dir+"/..data"), os.RemoveAll(dir+"/..1"))
			},
			func(dir string) error { return write(dir+"/..2/f", "in place, behind two links") },
		}},
		{"a link to another folder", func(dir string) (string, error) {
			return dir + "/a/f", errors.Join(os.Mkdir(dir+"/a", 0o755), os.Mkdir(dir+"/b", 0o755), write(dir+"/b/g", "1"), os.Symlink(dir+"/b/g", dir+"/a/f"))
		}, []func(string) error{
			func(dir string) error { return write(dir+"/b/g", "22") },
			func(dir string) error {
				return errors.Join(write(dir+"/b/.g", "3"), os.Rename(dir+"/b/.g", dir+"/b/g"))
			},
		}},
		{"not there at first", func(dir string) (string, error) {
			return dir + "/f", nil
		}, []func(string) error{
			func(dir string) error { return write(dir+"/f", "1") },
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			path, err := tc.setup(dir)
			must(t, err)
			since := SignatureOf(path)
			calls := watching(t, path, since)
			for i, change := range tc.changes {
				must(t, change(dir))
				polltest.Until(t, fmt.Sprintf("change %d", i), func() bool { return calls() == i+1 })
			}
			// Neither a change of another file nor of the directory's times counts.
			must(t, write(dir+"/neighbour", "x"), os.Remove(dir+"/neighbour"))
			time.Sleep(2 * watchQuiet)
			if n := calls(); n != len(tc.changes) {
				t.Errorf("%d calls, want %d", n, len(tc.changes))
			}
		})
	}
}

func TestWatchDetectsEarlierChange(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "f")
	must(t, os.WriteFile(path, []byte("1"), 0o644))
	since := SignatureOf(path)
	must(t, os.WriteFile(path, []byte("22"), 0o644))
	calls := watching(t, path, since)
	polltest.Until(t, "the change before", func() bool { return calls() == 1 })
}

// A script rewrites a file line by line, with pauses, and keeps it open.
func TestWatchWaitsForTheWriter(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "f")
	must(t, os.WriteFile(path, []byte("1\n2\n3\n"), 0o644))
	calls := watching(t, path, SignatureOf(path))
	f, err := os.Create(path)
	must(t, err)
	if !textfile.BeingWritten(path) {
		t.Skip("the file system of the test has no leases")
	}
	for range 3 {
		_, err := f.WriteString("x\n")
		must(t, err)
		time.Sleep(3 * watchQuiet)
	}
	if n := calls(); n != 0 {
		t.Errorf("%d calls while the file was written", n)
	}
	must(t, f.Close())
	polltest.Until(t, "the whole file", func() bool { return calls() == 1 })
}

func TestWatchCoalescesBursts(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "f")
	must(t, os.WriteFile(path, nil, 0o644))
	calls := watching(t, path, SignatureOf(path))
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	for range 20 {
		_, err := f.WriteString("more\n")
		must(t, err)
		time.Sleep(5 * time.Millisecond)
	}
	must(t, f.Close())
	polltest.Until(t, "the burst", func() bool { return calls() >= 1 })
	time.Sleep(2 * watchQuiet)
	if n := calls(); n > 2 {
		t.Errorf("%d calls", n)
	}
}

// notifySocket creates systemd's end of the socket.
func notifySocket(t *testing.T) (read func() string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return func() string {
		t.Helper()
		must(t, c.SetReadDeadline(time.Now().Add(10*time.Second)))
		b := make([]byte, 4096)
		n, err := c.Read(b)
		must(t, err)
		return string(b[:n])
	}
}

func TestNotifier(t *testing.T) {
	read := notifySocket(t)
	t.Setenv("WATCHDOG_USEC", "80000")
	t.Setenv("WATCHDOG_PID", fmt.Sprint(os.Getpid()))
	n := NewNotifier(slog.New(slog.DiscardHandler))
	if got := n.Heartbeat(); got != 20*time.Millisecond {
		t.Errorf("heartbeat %s", got)
	}
	stop, done := make(chan struct{}), make(chan struct{})
	go func() { defer close(done); n.Run(stop) }()
	n.Status("2 of 2")
	n.Ready()
	n.Reloading()
	got := []string{read(), read(), read()}
	got[2], _, _ = strings.Cut(got[2], "=1\nMONOTONIC_USEC=")
	if want := []string{"STATUS=2 of 2", "READY=1", "RELOADING"}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	for range 50 {
		n.Alive()
	}
	if got := read(); got != "WATCHDOG=1" {
		t.Errorf("got %q", got)
	}
	n.Stopping()
	close(stop)
	<-done
	for got := read(); got != "STOPPING=1"; got = read() {
		if got != "WATCHDOG=1" {
			t.Errorf("got %q", got)
		}
	}
}

func TestNotifierWithoutSystemd(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "")
	t.Setenv("WATCHDOG_USEC", "")
	n := NewNotifier(slog.New(slog.DiscardHandler))
	if n.Heartbeat() != 0 {
		t.Errorf("heartbeat %s", n.Heartbeat())
	}
	for range 100 { // no reader
		n.Ready()
		n.Alive()
	}
	stop := make(chan struct{})
	close(stop)
	n.Run(stop)
}

func TestVersion(t *testing.T) {
	if Version() == "" {
		t.Error("empty")
	}
}
