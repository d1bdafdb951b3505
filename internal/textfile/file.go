package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"
)

const (
	// MaxFile is the limit in bytes for certificates, keys and other small files that a configuration names.
	MaxFile = 1 << 20
	// maxSecretMode has the permitted permissions of a file with a secret: its group may read it, others may not.
	maxSecretMode fs.FileMode = 0o640
	// readTimeout ends reads from files that only appear to be regular, such as /proc/kmsg.
	readTimeout = 2 * time.Second
)

// Open opens a regular file that a configuration names. Anything else is an error: a FIFO would block the caller, a device
// may never end, and opening some devices has side effects.
func Open(path string) (*os.File, error) {
	st, err := os.Stat(path)
	if err != nil {
		if e := (*fs.PathError)(nil); errors.As(err, &e) {
			e.Op = "open"
		}
		return nil, err
	}
	if err := regular(path, st); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // it may have been replaced since
	if err != nil {
		return nil, err
	}
	if st, err = f.Stat(); err == nil {
		err = regular(path, st)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	_ = f.SetReadDeadline(time.Now().Add(readTimeout)) // files on disk neither need nor support a deadline
	return f, nil
}

func regular(path string, st fs.FileInfo) error {
	if !st.Mode().IsRegular() {
		return fmt.Errorf("%s: is not a regular file", path)
	}
	return nil
}

// ReadFile reads a regular file of at most limit bytes that a configuration names.
func ReadFile(path string, limit int) ([]byte, error) {
	b, _, err := ReadFileInfo(path, limit)
	return b, err
}

// ReadFileInfo is like [ReadFile], and also describes the file that it has read, even if path is replaced meanwhile.
func ReadFileInfo(path string, limit int) ([]byte, fs.FileInfo, error) {
	f, err := Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close() //nolint:errcheck // read only
	st, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	b, err := ReadAll(f, path, limit)
	return b, st, err
}

// ReadSecret is like [ReadFile], but rejects files that users other than the owner and group can read, or other than the owner can write.
func ReadSecret(path string, limit int) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if err := checkMode(path, st); err != nil {
		return nil, err
	}
	return ReadAll(f, path, limit)
}

// CheckSecret returns the error with which [ReadSecret] would reject a file because of its permissions. It is for secrets that are
// accepted nevertheless, with a warning. A missing file does not cause an error.
func CheckSecret(path string) error {
	st, err := os.Stat(path)
	if err != nil || !st.Mode().IsRegular() {
		return nil
	}
	return checkMode(path, st)
}

func checkMode(path string, st fs.FileInfo) error {
	if m := st.Mode().Perm(); m&^maxSecretMode != 0 {
		return fmt.Errorf("%s: mode %04o lets others read or write it, must be 0600, or 0640 at most", path, m)
	}
	return nil
}
