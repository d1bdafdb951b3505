package events

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	// journalFile, in the data directory, has one event per line.
	journalFile = "events.jsonl"
	// maxAppended is how many bytes are appended before the file is replaced by the stored events.
	maxAppended = 512 << 10
	// maxJournal limits the size of a file that is read, in bytes.
	maxJournal = 32 << 20
	// journalRetry is the pause after a failed write.
	journalRetry = 10 * time.Second
	// flushTimeout is how long a shutdown waits for the disk.
	flushTimeout = time.Second
)

// journal writes events to a file. It does not sync appended ones, because events arrive during a failover, when voters need the disk.
// They survive a crash of the process, but a power failure can lose the latest ones.
type journal struct {
	path     string
	written  uint64 // number of the last event in the file
	appended int    // bytes since the file was replaced; negative if it must be replaced
}

// Open returns a log with the events that earlier processes have saved in a data directory; "" for none.
func Open(log *slog.Logger, dataDir string) *Log {
	e := NewLog(log)
	if dataDir == "" {
		return e
	}
	e.journal = &journal{path: filepath.Join(dataDir, journalFile), appended: -1}
	text, err := textfile.ReadFile(e.journal.path, maxJournal)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		e.log.Warn("failed to read the events from before this start", "error", err)
	}
	var list []admin.Event
	for line := range bytes.Lines(text) {
		var x admin.Event
		if json.Unmarshal(line, &x) == nil && x.Seq > e.journal.written { // a crash may have damaged a line
			list, e.journal.written = append(list, x), x.Seq
		}
	}
	e.stored.Restore(list)
	return e
}

// Save writes events to the directory of [Open], until ctx ends. A stalled disk delays neither events nor the shutdown.
func (e *Log) Save(ctx context.Context) {
	if e.journal == nil {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.save(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(flushTimeout):
	}
}

func (e *Log) save(ctx context.Context) {
	for failed := false; ; {
		last := ctx.Err() != nil
		err := e.journal.write(e.stored.After(ctx, e.journal.written), e.stored.All)
		if err != nil && !failed {
			e.log.Warn("failed to save the events; they are lost at the next start", "error", err)
		}
		failed = err != nil
		if last {
			return
		}
		if failed {
			select {
			case <-ctx.Done():
			case <-time.After(journalRetry):
			}
		}
	}
}

// write appends new events to the file, or replaces it by all.
func (j *journal) write(fresh []admin.Event, all func() []admin.Event) (err error) {
	if len(fresh) == 0 {
		return nil
	}
	if j.appended < 0 || j.appended > maxAppended {
		fresh, j.appended = all(), 0
		err = os.MkdirAll(filepath.Dir(j.path), 0o700)
		if err == nil {
			err = renameio.WriteFile(j.path, encode(fresh), 0o600)
		}
	} else {
		err = j.append(encode(fresh))
	}
	if err != nil {
		j.appended = -1
		return err
	}
	j.written = fresh[len(fresh)-1].Seq
	return nil
}

func (j *journal) append(lines []byte) error {
	f, err := os.OpenFile(j.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	j.appended += len(lines)
	_, err = f.Write(lines)
	return errors.Join(err, f.Close())
}

func encode(list []admin.Event) []byte {
	var b bytes.Buffer
	for i := range list {
		_ = json.NewEncoder(&b).Encode(&list[i]) // which cannot fail for this type
	}
	return b.Bytes()
}
