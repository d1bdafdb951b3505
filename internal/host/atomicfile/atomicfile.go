// Package atomicfile replaces files atomically and durably, and removes temporary files of killed processes.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// Replace replaces a file, with permissions for its owner only. After a success, the new content survives a power failure.
func Replace(path string, content []byte) error {
	return replace(path, content, func(*os.File) error { return nil })
}

// Write is [Replace] for files that several users and processes write. The owner stays the same if this process may change owners. The
// temporary file is locked while this process lives, so that [RemoveLeftovers] can distinguish it from one of a killed process. If this
// process may write to the file but not to the directory, the file is overwritten.
func Write(path string, content []byte) error {
	err := replace(path, content, func(f *os.File) error {
		if err := lock(f); err != nil {
			return fmt.Errorf("failed to lock %s: %w", f.Name(), err)
		}
		var st unix.Stat_t
		if unix.Stat(path, &st) == nil && int(st.Uid) != os.Geteuid() {
			_ = f.Chown(int(st.Uid), -1) // otherwise it belongs to this process, as a new file would
		}
		return nil
	})
	// Some file systems cannot sync directories, and return EINVAL.
	if (errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EINVAL)) && overwrite(path, content) == nil {
		return nil
	}
	return err
}

func replace(path string, content []byte, prepare func(*os.File) error) error {
	f, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithStaticPermissions(0o600))
	if err != nil {
		return err
	}
	defer f.Cleanup() //nolint:errcheck // without effect after the replacement
	if err := prepare(f.File); err != nil {
		return err
	}
	if _, err := f.Write(content); err != nil {
		return err
	}
	if err := f.CloseAtomicallyReplace(); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// Append adds content to an existing file, durably. After a crash, the file can end with a part of it.
func Append(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// SyncDir makes the creation, renaming and removal of files in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// overwrite changes the content of a small text file in a single write, so that it is whole at any time. Empty lines make up for what was longer
// before, until the file is cut.
func overwrite(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	padded := content
	if n := int(st.Size()) - len(content); n > 0 {
		padded = append(slices.Clone(content), strings.Repeat("\n", n)...)
	}
	if _, err := f.WriteAt(padded, 0); err != nil {
		return err
	}
	if err := f.Truncate(int64(len(content))); err != nil {
		return err
	}
	return f.Sync()
}

func lock(f *os.File) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = unix.Flock(int(fd), unix.LOCK_EX|unix.LOCK_NB) })
	if err == nil {
		err = failed
	}
	return err
}

// RemoveLeftovers removes the temporary files of path that are no longer being written. Their names consist of a dot, the name of path and
// digits, in this version and earlier ones. Files that cannot be removed remain.
func RemoveLeftovers(path string) {
	dir, prefix := filepath.Dir(path), "."+filepath.Base(path)
	list, err := os.ReadDir(dir)
	if err != nil {
		return
	}
	for _, e := range list {
		digits, ours := strings.CutPrefix(e.Name(), prefix)
		digits = strings.TrimPrefix(digits, ".")
		if !ours || digits == "" || strings.Trim(digits, "0123456789") != "" || !e.Type().IsRegular() {
			continue
		}
		name := filepath.Join(dir, e.Name())
		f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
		if err != nil {
			continue
		}
		if lock(f) == nil {
			_ = os.Remove(name)
		}
		f.Close()
	}
}
