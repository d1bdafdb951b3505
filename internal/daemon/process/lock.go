package process

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// ErrLocked is returned by Lock when another process has the lock.
var ErrLocked = errors.New("already running")

// Lock counts retries instead of time, so that a stall of the host does not use up its wait.
const (
	lockRetries  = 100
	lockInterval = 10 * time.Millisecond
)

// Lock acquires the lock NAME.lock in dir, which it creates if necessary. The kernel releases it when the process ends for any reason. If
// the file cannot be written, for example on a full or read-only file system, an abstract socket of the network namespace replaces it.
//
// It waits about a second for a lock that is held: a killed process needs time to exit, and a child that it has just forked keeps all
// its files and sockets until execve(2).
func Lock(dir, name string) (unlock func(), err error) {
	path, err := filepath.Abs(filepath.Join(dir, name+".lock"))
	if err != nil {
		return nil, err
	}
	for retries := 0; ; retries++ {
		unlock, err := tryLock(path)
		if !errors.Is(err, ErrLocked) || retries == lockRetries {
			return unlock, err
		}
		time.Sleep(lockInterval)
	}
}

func tryLock(path string) (unlock func(), err error) {
	f, err := openLock(path)
	if err != nil {
		return lockSocket(path, err)
	}
	for {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		who := "another process"
		b := make([]byte, 32)
		if n, _ := f.ReadAt(b, 0); n > 0 {
			if pid, err := strconv.Atoi(strings.TrimSpace(string(b[:n]))); err == nil {
				who = fmt.Sprintf("process %d", pid)
			}
		}
		f.Close()
		return nil, lockedError(who, path)
	}
	if err != nil {
		f.Close()
		return lockSocket(path, err)
	}
	if socketLocked(path) {
		f.Close()
		return nil, lockedError("another process", path)
	}
	// The process ID is only informative. The file is not removed with the lock, because two processes could then hold one each.
	if err := f.Truncate(0); err == nil {
		_, _ = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	return func() { f.Close() }, nil
}

func lockedError(who, path string) error {
	return fmt.Errorf("%w: %s holds %q; only one can run in a network namespace, each with its own state directory", ErrLocked, who, path)
}

// openLock opens a lock file for writing, or for reading if it exists and cannot be written.
func openLock(path string) (*os.File, error) {
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err != nil {
		return nil, fmt.Errorf("failed to create the state directory: %w", err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err == nil {
		return f, nil
	}
	if f, readErr := os.Open(path); readErr == nil {
		return f, nil
	}
	return nil, fmt.Errorf("failed to open the lock file: %w", err)
}

// socketOf returns the name of the socket that replaces a lock file. It is a hash because a path may be too long.
func socketOf(path string) string { return fmt.Sprintf("@drover-lock-%x", sha256.Sum256([]byte(path))) }

// socketLocked reports whether a process has locked path without a file. It binds instead of connecting: the holder accepts no
// connections, so they would fill its backlog.
func socketLocked(path string) bool {
	l, err := net.Listen("unix", socketOf(path))
	if err == nil {
		l.Close()
	}
	return errors.Is(err, unix.EADDRINUSE)
}

// lockSocket locks path without a file. why is the error that prevents using the file.
func lockSocket(path string, why error) (unlock func(), err error) {
	var passing bool
	for _, e := range []error{unix.ENOSPC, unix.EDQUOT, unix.EROFS, unix.EIO, unix.ENOLCK, fs.ErrPermission} {
		passing = passing || errors.Is(why, e)
	}
	if !passing {
		return nil, why
	}
	l, err := net.Listen("unix", socketOf(path))
	if errors.Is(err, unix.EADDRINUSE) {
		return nil, lockedError("another process", path)
	}
	if err != nil {
		return nil, errors.Join(why, err)
	}
	return func() { l.Close() }, nil
}
