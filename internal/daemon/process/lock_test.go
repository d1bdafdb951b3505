package process

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// A daemon gets a lock that is released during its start, but never one that stays held.
func TestLockWaitsForPredecessor(t *testing.T) {
	for name, hold := range map[string]func(dir string) (func(), error){
		"file":   func(dir string) (func(), error) { return Lock(dir, "x") },
		"socket": func(dir string) (func(), error) { return lockSocket(filepath.Join(dir, "x.lock"), unix.ENOSPC) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				release, err := hold(dir)
				if err != nil {
					t.Fatal(err)
				}
				for start := range 50 { // together, more attempts than the default backlog of a socket holds
					if _, err := Lock(dir, "x"); !errors.Is(err, ErrLocked) {
						t.Fatalf("start %d: got %v, want %v", start, err, ErrLocked)
					}
				}
				time.AfterFunc(500*time.Millisecond, release)
				unlock, err := Lock(dir, "x")
				if err != nil {
					t.Fatal(err)
				}
				unlock()
			})
		})
	}
}
