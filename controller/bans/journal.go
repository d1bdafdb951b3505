package bans

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/drover-lb/drover/internal/host/atomicfile"
)

// journalFile has one [delta] in JSON on each line. The first is the whole set at some time.
const journalFile = "bans.jsonl"

// minRewrite is the size in bytes by which the changes must exceed the first line before the file is rewritten.
const minRewrite = 1 << 20

// journal stores a set, so that one more ban does not rewrite the block lists.
type journal struct {
	path        string // "": nothing is stored
	first, rest int    // bytes; first is 0 if the next change must rewrite the file
}

// read returns the stored set. After an error, it has the changes before the damaged line, and the file is kept under another name. A
// last line without its end was never acknowledged, and is no error.
func (j *journal) read() (*set, error) {
	s := newSet()
	if j.path == "" {
		return s, nil
	}
	atomicfile.RemoveLeftovers(j.path)
	content, err := os.ReadFile(j.path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	number := 0
	for line := range bytes.Lines(content) {
		number++
		var d delta
		if number > 1 && !bytes.HasSuffix(line, []byte("\n")) {
			break
		}
		if err := json.Unmarshal(line, &d); err != nil {
			kept := j.path + ".damaged"
			return s, errors.Join(fmt.Errorf("%s:%d: %w; the file is kept as %s", j.path, number, err, kept), atomicfile.Replace(kept, content))
		}
		s.apply(&d)
	}
	return s, err
}

// write stores a change durably. whole returns the set with that change.
func (j *journal) write(d *delta, whole func() *delta) error {
	if j.path == "" {
		return nil
	}
	rewrite := j.first == 0 || j.rest > j.first+minRewrite
	if rewrite {
		d = whole()
	}
	line, err := json.Marshal(d)
	if err != nil {
		return err
	}
	line = append(line, '\n')
	if rewrite {
		j.first, j.rest, err = len(line), 0, atomicfile.Replace(j.path, line)
	} else {
		j.rest, err = j.rest+len(line), atomicfile.Append(j.path, line)
	}
	if err != nil {
		j.first = 0
	}
	return err
}
