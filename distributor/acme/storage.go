package acme

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	// maxStorage is the size limit of the file in bytes. A thousand certificates with their chains need less.
	maxStorage = 64 << 20
	// keepUnused is how long the entry of an unused certificate is kept at least.
	keepUnused = 90 * 24 * time.Hour
)

var errCorrupt = errors.New("is damaged")

// load reads the state from a file, which only its owner may be able to read.
func load(path string) (State, error) {
	b, err := textfile.ReadSecret(path, maxStorage)
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	if err != nil {
		return State{}, err
	}
	s := State{}
	if err := json.Unmarshal(b, &s); err != nil {
		return State{}, fmt.Errorf("%s %w: %w", path, errCorrupt, err)
	}
	return s, nil
}

func (s State) save(path string) error {
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(path, b)
}

// prune removes certificates that have expired, are not in wanted, and have not changed for keepUnused. wanted is sorted.
func (s State) prune(wanted []string, now time.Time) {
	maps.DeleteFunc(s, func(id string, e Entry) bool {
		if _, found := slices.BinarySearch(wanted, id); found || isAccount(id) || now.Sub(time.Unix(0, e.Updated)) <= keepUnused {
			return false
		}
		pair := e.pair(nameOf(id))
		return pair == nil || now.After(pair.Leaf.NotAfter)
	})
}

// read merges the file into the state. If it returns an error, the file must not be replaced, because it may have valid keys. mu is held.
func (m *Manager) read() error {
	path := m.o.File
	st, err := os.Stat(path)
	isWriteProtected := err == nil && st.Mode().IsRegular() && st.Mode()&0o022 == 0
	if isWriteProtected && textfile.CheckSecret(path) != nil {
		if os.Chmod(path, 0o600) == nil { // as after a restore from a backup
			m.o.Log.Warn("other users could read the stored private keys; the mode is now 0600", "path", path)
		}
	}
	s, err := load(path)
	if errors.Is(err, errCorrupt) {
		aside := fmt.Sprintf("%s.damaged-%d", path, time.Now().UnixNano())
		if os.Rename(path, aside) == nil {
			m.o.Log.Error("the stored certificates are damaged; ordering new ones", "error", err, "moved_to", aside)
			return nil
		}
	}
	m.state.Merge(s)
	return err
}

// store merges the state with the file, saves it if write is true, and puts it into use. mu is held.
func (m *Manager) store(write bool) {
	err := m.read()
	m.state.prune(m.ids(), time.Now())
	m.unsaved = m.unsaved || write
	if err == nil && m.unsaved {
		err = m.state.save(m.o.File)
		m.unsaved = err != nil
	}
	if err != nil && m.storageErr == nil {
		m.o.Log.Error("cannot read or store certificates; new ones will be ordered again after a restart, and ACME servers limit such orders; "+
			"repair the file, or set distributor: acme_storage to a writable one", "error", err)
	}
	m.storageErr = err
	m.apply()
}

// StorageError returns why the certificates cannot be read from their file or saved there; nil if they can.
func (m *Manager) StorageError() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.storageErr
}
