package proxy

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/textfile"
)

// followed is the parsed content of one or more files. If a change is invalid, the last valid content stays in effect. Only one goroutine
// may call reread.
type followed[T any] struct {
	paths  []string
	read   func() (T, error)
	value  atomic.Pointer[T]
	stamps []stamp // of the versions that were read last
	failed string  // error of the last change; "" if it was valid
}

// followFiles reads files for the first time. It accepts a damaged certificate file, because there is no earlier content.
func followFiles[T any](read func() (T, error), paths ...string) (*followed[T], error) {
	x := &followed[T]{paths: paths, read: read, stamps: stampsOf(paths)}
	v, err := read()
	x.value.Store(&v)
	return x, certfile.IgnoreDamage(err)
}

// followKeyPair follows a certificate and its key. They are usually replaced one after the other; until they match, the previous pair stays
// in effect.
func followKeyPair(cert, key string) (*followed[tls.Certificate], error) {
	return followFiles(func() (tls.Certificate, error) { return certfile.KeyPair(cert, key) }, cert, key)
}

// follow adds a file to all, unless it is there already.
func follow[T any](all map[string]*followed[T], path string, parse func([]byte) (T, error)) (err error) {
	if all[path] != nil {
		return nil
	}
	all[path], err = followFiles(func() (v T, err error) {
		b, err := textfile.ReadFile(path, textfile.MaxFile)
		if err != nil {
			return v, err
		}
		if v, err = parse(b); err != nil {
			return v, fmt.Errorf("%s: %w", path, err)
		}
		return v, nil
	}, path)
	return err
}

// reread reads the files again if they have changed, and reports whether there is new content.
func (x *followed[T]) reread(log *slog.Logger) bool {
	now := stampsOf(x.paths)
	if (slices.Equal(now, x.stamps) && x.failed == "") || slices.ContainsFunc(x.paths, textfile.BeingWritten) {
		return false
	}
	v, err := x.read()
	if err != nil { // the stamps stay, because the cause may be temporary, such as a lack of file descriptors
		if err.Error() != x.failed {
			log.Error("changed file is invalid, its last valid content stays in effect", "path", x.paths[0], "error", err)
		}
		x.failed = err.Error()
		return false
	}
	x.value.Store(&v)
	x.stamps, x.failed = now, ""
	log.Info("file reloaded", "path", x.paths[0])
	return true
}

// appendFailure appends a warning if the last change is not in effect. x may be nil.
func (x *followed[T]) appendFailure(out []string) []string {
	if x == nil || x.failed == "" {
		return out
	}
	return append(out, "a change of "+strings.Join(x.paths, " or ")+" is rejected, the previous content stays in effect: "+x.failed)
}

// stamp identifies a version of a file. It is zero if the file is missing.
type stamp struct {
	device, inode uint64
	size          int64
	changed       unix.Timespec
}

func stampsOf(paths []string) []stamp {
	out := make([]stamp, len(paths))
	for i, path := range paths {
		var st unix.Stat_t
		if unix.Stat(path, &st) == nil {
			out[i] = stamp{uint64(st.Dev), st.Ino, st.Size, st.Ctim}
		}
	}
	return out
}
