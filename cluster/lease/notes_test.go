package lease

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestNotes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "lib/drover")
	open := func(boot string) *Notes {
		n, err := OpenNotes(dir, "d1")
		if err != nil {
			t.Fatal(err)
		}
		if boot != "" {
			n.boot = boot
		}
		return n
	}
	read := func(what, boot string, want election.Record) {
		t.Helper()
		if got, err := open(boot).read(time.Hour); got != want || err != nil {
			t.Errorf("%s: %+v, %v, want %+v", what, got, err, want)
		}
	}
	v, change := election.Version{Epoch: 7, Index: 3}, election.Version{Epoch: 5, Index: 3}
	r := election.Record{Until: time.Hour + time.Minute, Lease: 3 * time.Second, Acked: v, Change: change}
	read("without a file", "", election.Record{})
	if err := open("").write(r); err != nil {
		t.Fatal(err)
	}
	read("after a restart", "", r)
	read("after a reboot", "another", election.Record{Until: 3 * time.Second, Lease: 3 * time.Second, Acked: v, Change: change})

	// The first releases store only the time, in another file.
	old := open("")
	write := func(path, text string) {
		t.Helper()
		filetest.Write(t, path, text)
	}
	write(old.path, fmt.Sprintf("%s %d\n", old.boot, r.Until))
	read("release 0.10 has written both files", "", r)
	write(old.path, fmt.Sprintf("%s %d\n", old.boot, r.Until+time.Second))
	read("such a release has run meanwhile", "",
		election.Record{Until: r.Until + time.Second, Lease: election.LongestLease, Acked: v, Change: change})
	read("and the machine was started", "another",
		election.Record{Until: election.LongestLease, Lease: election.LongestLease, Acked: v, Change: change})
	if err := os.Remove(old.granted); err != nil {
		t.Fatal(err)
	}
	read("only such a release has run", "", election.Record{Until: r.Until + time.Second, Lease: election.LongestLease})
	if err := open("").write(r); err != nil {
		t.Fatal(err)
	}
	read("a new record replaces that file", "", r)

	for _, path := range []string{old.path, old.granted} {
		if err := open("").write(r); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"", "x", `{"acknowledged": "x"}`, old.boot + " -1"} {
			write(path, text)
			if got, err := open("").read(time.Hour); got.Until != time.Hour+election.LongestLease || got.Lease != election.LongestLease || got.SelfOnly || err == nil || !strings.Contains(err.Error(), path+" is invalid") {
				t.Errorf("%s is %q: %+v, %v", path, text, got, err)
			}
		}
	}
}

func TestDelaysNote(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "lib/drover")
	n, err := OpenNotes(dir, "d1")
	if err != nil {
		t.Fatal(err)
	}
	want := election.Delays{Steps: 3, CalmAt: time.Minute, Worst: time.Second, At: 30 * time.Second}
	if err := errors.Join(n.writeDelays(election.Delays{}), n.writeDelays(want)); err != nil {
		t.Fatal(err)
	}
	if got := n.readDelays(); got != want {
		t.Errorf("after a restart: %+v, want %+v", got, want)
	}
	n.boot = "another"
	if got := n.readDelays(); got != (election.Delays{}) {
		t.Errorf("after a reboot: %+v", got)
	}
	if err := n.writeDelays(election.Delays{}); err != nil {
		t.Fatal(err)
	}
	if files, err := os.ReadDir(dir); len(files) != 0 || err != nil {
		t.Errorf("in calm times there is a note: %v, %v", files, err)
	}
}

// A voter that shuts down gracefully stores only the expiry of its actual grants. One that is killed leaves the later time that was
// recorded in advance.
func TestNotesAfterShutdown(t *testing.T) {
	dir := t.TempDir()
	notes, err := OpenNotes(dir, "w")
	if err != nil {
		t.Fatal(err)
	}
	run := func() {
		t.Helper()
		k, err := New(Options{Config: config("w"), Notes: notes, Send: func(string, []byte) {}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		stop()
		if err := k.Run(ctx, Unobserved{}); err != nil {
			t.Fatal(err)
		}
	}
	run()
	if files, err := os.ReadDir(dir); len(files) != 1 || files[0].Name() != "stopped-w" || err != nil {
		t.Errorf("without long leases, want only the note of the shutdown: %v, %v", files, err)
	}
	now := Now()
	long := election.Record{Until: now + time.Minute, Lease: 5 * time.Second, Acked: election.Version{Epoch: 7, Index: 3}}
	if err := notes.write(long); err != nil {
		t.Fatal(err)
	}
	run() // it ends before it may grant leases, and must keep the earlier time
	if got, err := notes.read(now); got.Until < now+5*time.Second || got.Until > now+15*time.Second || got.Acked != long.Acked || err != nil {
		t.Errorf("after a life that ended at once: %+v, %v, want five seconds from %v", got, err, now)
	}
	long.Until = now - time.Second
	if err := notes.write(long); err != nil {
		t.Fatal(err)
	}
	run()
	if got, err := notes.read(now); got != long || err != nil {
		t.Errorf("what had passed is recorded anew: %+v, %v", got, err)
	}
}

// A voter that is killed right after it has confirmed a version still knows it after the restart.
func TestAcknowledgedVersionIsStored(t *testing.T) {
	notes, err := OpenNotes(t.TempDir(), "w")
	if err != nil {
		t.Fatal(err)
	}
	k, err := New(Options{Config: config("w"), Notes: notes, Send: func(string, []byte) {}})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = k.Run(t.Context(), Unobserved{}) })
	t.Cleanup(running.Wait)
	v := election.Version{Epoch: 7, Index: 3}
	if err := k.SetVersions(t.Context(), election.Version{}, v); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
		if r, err := notes.read(Now()); err != nil || time.Now().After(end) {
			t.Fatalf("its disk has %+v, %v", r, err)
		} else if r.Acked == v {
			break
		}
	}
}

// A voter without grants votes at once after a graceful restart, also if leases were longer. It waits if it may have run since.
func TestCleanRestartDoesNotWait(t *testing.T) {
	dir, now := t.TempDir(), time.Hour
	start := func(what string, silent bool) *Keeper {
		t.Helper()
		notes, err := OpenNotes(dir, "w")
		if err != nil {
			t.Fatal(err)
		}
		k, err := New(Options{Config: config("w"), Notes: notes, Send: func(string, []byte) {}, Now: func() time.Duration { return now }})
		if err != nil || k.core.Silent() != silent {
			t.Fatalf("%s: error %v, or silent is not %t", what, err, silent)
		}
		return k
	}
	shutDown := func(k *Keeper) {
		now += 10 * time.Second
		k.core.Tick(now)
		if err := k.opts.Notes.write(election.Record{Until: now + time.Minute, Lease: time.Second}); err != nil {
			t.Fatal(err)
		}
		k.saveFinalState()
	}
	shutDown(start("at first", true))
	start("after a shutdown", false)
	shutDown(start("after a crash", true))
	now += 2 * stopValidity
	start("with an old note", true)
}
