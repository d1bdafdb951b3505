package proxy

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/textfile"
)

// followed is the parsed content of one or more files. If a change is invalid, the last valid content stays in effect, unless
// salvage replaces it. Only one goroutine may call reread.
type followed[T any] struct {
	paths  []string
	read   func() (T, error)
	value  atomic.Pointer[T]
	stamps []stamp // of the versions that were read last
	failed string  // error of the last change; "" if it was valid

	// salvage returns the content after an invalid change, if the previous one would keep somebody's access. result is what read has
	// returned with the error. effect describes that content for messages. salvage may be nil.
	salvage func(previous, result T) (content T, effect string)
	effect  string // of the last change; "" if it was valid, or is not in effect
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
	settled := x.failed == "" || x.effect != ""
	if (slices.Equal(now, x.stamps) && settled) || slices.ContainsFunc(x.paths, textfile.BeingWritten) {
		return false
	}
	v, err := x.read()
	if failed, effect := x.failed, x.effect; err != nil && x.applyInvalid(v, err) {
		x.stamps = now
		_, unreadable := errors.AsType[*fs.PathError](err)
		if unreadable { // the cause may pass without a change of the file
			x.stamps = nil
		}
		if unreadable && x.failed == failed && x.effect == effect {
			return false
		}
		log.Error("changed file is invalid", "path", x.paths[0], "effect", x.effect, "error", err)
		return true
	}
	if err != nil { // the stamps stay, because the cause may be temporary, such as a lack of file descriptors
		if err.Error() != x.failed {
			log.Error("changed file is invalid, its last valid content stays in effect", "path", x.paths[0], "error", err)
		}
		x.failed, x.effect = err.Error(), ""
		return false
	}
	x.value.Store(&v)
	x.stamps, x.failed, x.effect = now, "", ""
	log.Info("file reloaded", "path", x.paths[0])
	return true
}

// applyInvalid stores the result of salvage, and reports whether it has done so. It waits for the next attempt if the cause may pass: a
// lack of resources, or a file that is missing for the first time, as while an editor saves it.
func (x *followed[T]) applyInvalid(result T, err error) bool {
	transient := slices.ContainsFunc([]error{unix.EMFILE, unix.ENFILE, unix.ENOMEM}, func(e error) bool { return errors.Is(err, e) })
	justRemoved := errors.Is(err, fs.ErrNotExist) && x.failed != err.Error()
	if x.salvage == nil || transient || justRemoved {
		return false
	}
	v, effect := x.salvage(*x.value.Load(), result)
	x.value.Store(&v)
	x.failed, x.effect = err.Error(), effect
	return true
}

// appendFailure appends a warning if the last change was invalid. x may be nil.
func (x *followed[T]) appendFailure(out []string) []string {
	if x == nil || x.failed == "" {
		return out
	}
	if x.effect != "" {
		return append(out, x.effect+": "+x.failed)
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
