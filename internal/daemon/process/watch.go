package process

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/drover-lb/drover/internal/textfile"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// watchQuiet is how long a file must be unchanged before it is read: editors and copies
	// write in several steps.
	watchQuiet = 150 * time.Millisecond
	// watchLimit limits that wait, unless a process still has the file open for writing.
	watchLimit = 2 * time.Second
	// watchWriter is the delay before such a process is logged.
	watchWriter = 10 * time.Second
	// watchPoll is how often the file is checked without a notification: some file systems send
	// none (NFS, FUSE, the lab's view of its host).
	watchPoll = 5 * time.Second
	// maxLinks limits the number of symbolic links that are followed, like the kernel.
	maxLinks = 40
)

// Watch calls changed whenever the content of path may have changed, until ctx ends: written in
// place, replaced by a rename, or reached through a changed symbolic link, as Kubernetes
// does with the files of a ConfigMap. A burst of changes causes one call. A missing file causes none until
// it exists again. Watch does not read the file. A caller that has already read it passes the
// Signature from before the read.
func Watch(ctx context.Context, path string, log *slog.Logger, changed func(), since ...Signature) {
	path, err := filepath.Abs(path)
	if err != nil {
		log.Error("failed to watch the configuration file", "path", path, "error", err)
		return
	}
	var events chan fsnotify.Event
	var errs chan error
	w, err := fsnotify.NewWatcher()
	if err != nil {
		log.Warn("inotify is unavailable; the configuration file is polled", "every", watchPoll, "error", err)
	} else {
		defer w.Close()
		events, errs = w.Events, w.Errors
	}
	refresh := func() {
		if w == nil {
			return
		}
		dirs := directories(path)
		for _, have := range w.WatchList() {
			if !slices.Contains(dirs, have) {
				_ = w.Remove(have)
			}
		}
		for _, d := range dirs {
			_ = w.Add(d) // a directory that cannot be watched, or does not exist yet, is polled
		}
	}
	refresh()
	before := SignatureOf(path)

	poll := wakeup.NewTicker(watchPoll)
	defer poll.Stop()
	quiet, limit := time.NewTimer(0), time.NewTimer(0)
	quiet.Stop()
	limit.Stop()
	defer quiet.Stop()
	defer limit.Stop()
	waiting := false
	var writer time.Time // when a process was first seen with the changed file open for writing
	logged := false
	if len(since) > 0 && since[0] != before {
		before = since[0]
		quiet.Reset(watchQuiet)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case _, ok := <-events:
			if !ok {
				events = nil
				continue
			}
			quiet.Reset(watchQuiet)
			if !waiting {
				waiting = true
				limit.Reset(watchLimit)
			}
			continue
		case <-errs: // on an overflow, anything may have changed
			quiet.Reset(watchQuiet)
			continue
		case <-poll.C:
			if waiting {
				continue
			}
		case <-quiet.C:
		case <-limit.C:
		}
		waiting = false
		quiet.Stop()
		limit.Stop()
		now := SignatureOf(path)
		if now == (Signature{}) || now == before {
			continue
		}
		if textfile.BeingWritten(path) {
			if writer.IsZero() {
				writer = time.Now()
			} else if !logged && time.Since(writer) > watchWriter {
				logged = true
				log.Warn("the file has changed, and is read once the process that writes it has closed it", "path", path)
			}
			quiet.Reset(watchQuiet)
			continue
		}
		writer, logged = time.Time{}, false
		before = now
		refresh()
		changed()
	}
}

// directories returns the directories in which a change may replace path: its own, and the directories of all
// symbolic links on the way.
func directories(path string) []string {
	var out []string
	for range maxLinks {
		if d := filepath.Dir(path); !slices.Contains(out, d) {
			out = append(out, d)
		}
		target, err := os.Readlink(path)
		if err != nil {
			return out // not a link, or missing
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		path = target
	}
	return out
}

// Signature changes when a file is replaced or written. It is zero if the file does not exist.
type Signature struct {
	dev, ino     uint64
	size         int64
	mtime, ctime syscall.Timespec
}

// SignatureOf returns the signature of the file at path, following symbolic links.
func SignatureOf(path string) Signature {
	var st syscall.Stat_t
	if err := syscall.Stat(path, &st); err != nil {
		return Signature{}
	}
	return Signature{dev: uint64(st.Dev), ino: st.Ino, size: st.Size, mtime: st.Mtim, ctime: st.Ctim}
}
