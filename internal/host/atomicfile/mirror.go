package atomicfile

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// writeInterval is the minimum time between two attempts of [Mirror] to write its file.
	writeInterval = time.Second
	// writeGrace is how long Mirror lets a running write continue after the end of its context.
	writeGrace = 200 * time.Millisecond
)

// Mirror writes the JSON object that encode returns to a file whenever changed is signalled, and when ctx ends. It creates no file for an
// empty object, and returns even if the disk stalls. Failed writes are retried, and the first error of a series is passed to failed.
func Mirror(ctx context.Context, path string, changed chan struct{}, encode func() []byte, failed func(error)) {
	MirrorThen(ctx, path, changed, encode, failed, func() {})
}

// MirrorThen is like [Mirror]. After each call of encode, it calls done once the file has that content, or the write has failed.
func MirrorThen(ctx context.Context, path string, changed chan struct{}, encode func() []byte, failed func(error), done func()) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		mirror(ctx, path, changed, encode, failed, done)
	}()
	<-ctx.Done()
	select {
	case <-ended:
	case <-time.After(writeGrace):
	}
}

func mirror(ctx context.Context, path string, changed chan struct{}, encode func() []byte, failed func(error), done func()) {
	RemoveLeftovers(path)
	written, err := os.ReadFile(path)
	if err != nil {
		written = []byte("{}")
	}
	for failing, last := false, false; !last; {
		select {
		case <-ctx.Done():
		case <-changed:
		}
		last = ctx.Err() != nil
		if content := encode(); !bytes.Equal(content, written) {
			_ = os.MkdirAll(filepath.Dir(path), 0o700) // Write reports a failure
			err := Write(path, content)
			if err == nil {
				written = content
			} else if !failing {
				failed(err)
			}
			failing = err != nil
		}
		done()
		if failing {
			wakeup.Signal(changed)
		}
		wakeup.Sleep(ctx, writeInterval)
	}
}
