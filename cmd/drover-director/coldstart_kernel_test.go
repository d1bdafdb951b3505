//go:build soak && kernel

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
)

func (c *threeDirectors) killAll() {
	for _, p := range c.running {
		p.Kill()
	}
}

// warnings returns the warnings in the status of a director.
func (c *threeDirectors) warnings(i int) string {
	c.t.Helper()
	var x api.Cluster
	if err := c.do(i, http.MethodGet, "/v1/cluster", nil, &x); err != nil {
		c.t.Fatalf("d%d: %v", i+1, err)
	}
	return strings.Join(x.Warnings, "\n")
}

// All three directors start in any order, with their old disks or with an empty disk for one of them: the last
// acknowledged specification is in force on all, never an older one than on a director's own disk, and no table is
// emptied meanwhile, not even the table of a director without a specification.
//
//test:soak-kernel
func TestColdStart(t *testing.T) {
	c := newThreeDirectors(t)
	c.start(2, 0, 1)
	if got := c.has(0); got != "" {
		t.Errorf("an empty cluster has %q", got)
	}
	c.writeUntilAcknowledged(0)
	c.awaitSame("first", [3]int{})
	orders := [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}
	for n, order := range orders {
		kept := c.n
		c.killAll()
		least, what := [3]int{kept, kept, kept}, "all kept theirs"
		if n%2 == 1 { // the first one to start has an empty disk
			if err := os.RemoveAll(c.data(order[0])); err != nil {
				t.Fatal(err)
			}
			least[order[0]], what = 0, fmt.Sprintf("d%d has lost its disk", order[0]+1)
		}
		what = fmt.Sprintf("started in the order %v, %s", order, what)
		for _, i := range order { // each has time to cause damage before the next one starts
			c.start(i)
		}
		c.awaitSame(what, least)
		c.writeUntilAcknowledged(order[2])
		c.awaitSame(what+", and changed", least)
	}
}

// Truncated files are set aside and reported. The director leaves the table unchanged, and catches
// up with the others.
//
//test:soak-kernel
func TestTruncatedState(t *testing.T) {
	c := newThreeDirectors(t)
	c.start(0, 1, 2)
	c.writeUntilAcknowledged(0)
	c.writeUntilAcknowledged(1)
	c.awaitSame("at first", [3]int{})
	c.killAll()
	torn := 0
	err := filepath.WalkDir(c.data(1), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			torn++
			err = os.Truncate(path, info.Size()/2)
		}
		return err
	})
	if err != nil || torn == 0 {
		t.Fatalf("%d files truncated: %v", torn, err)
	}
	c.start(1)
	if got, wrong := c.has(1), c.table(1, c.n); got != "" || wrong != "" {
		t.Errorf("without the others, d2 has %q, and its kernel differs by\n%s", got, wrong)
	}
	if log := c.running[1].Log(); !strings.Contains(log, "is damaged, it is kept as") {
		t.Errorf("d2 does not report the damaged files:\n%s", log)
	}
	if got := c.warnings(1); !strings.Contains(got, "every stored specification is damaged: wait until another director sends it") {
		t.Errorf("d2 warns of %q", got)
	}
	c.noRemovals("truncated, without the others")
	c.start(0, 2)
	c.awaitSame("torn", [3]int{c.n, 0, c.n})
	c.writeUntilAcknowledged(1)
	c.awaitSame("changed", [3]int{})
}

// A change needs the disk of every live director. If one is full, the error names it. All keep their
// specification, and accept changes when there is space again.
//
//test:soak-kernel
func TestFullDisk(t *testing.T) {
	c := newThreeDirectors(t)
	if err := os.MkdirAll(c.data(1), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", c.data(1), "tmpfs", 0, "size=256k"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(c.data(1), unix.MNT_DETACH) })
	c.start(0, 1, 2)
	c.writeUntilAcknowledged(0)
	c.awaitSame("at first", [3]int{})
	ballast := filepath.Join(c.data(1), "ballast")
	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	f.Close()
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	had := c.n
	why := ""
	const trouble = "d2 cannot store changes of the specification, and while it is alive none is acknowledged: make room on its disk, or stop it: "
	for end := time.Now().Add(time.Minute); !strings.Contains(why, "d2") || !strings.Contains(why, "no space left on device"); {
		err := c.write(0)
		if err == nil {
			t.Fatal("a change is acknowledged although a live director has not stored it")
		}
		if why = err.Error(); time.Now().After(end) {
			t.Fatalf("the error does not name the full disk: %s", why)
		}
	}
	for i := range c.hosts {
		if got := weightOf(c.has(i)); got < had {
			t.Errorf("d%d has weight %d, and had %d", i+1, got, had)
		}
	}
	for i := range c.hosts { // every director reports it
		c.hosts[i].eventually(fmt.Sprintf("d%d reports the full disk of d2", i+1), 30*time.Second, func() bool { return strings.Contains(c.warnings(i), trouble) })
	}
	c.noRemovals("the disk is full")
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	for i := range c.hosts {
		c.hosts[i].eventually(fmt.Sprintf("d%d no longer reports the full disk of d2", i+1), 30*time.Second, func() bool { return !strings.Contains(c.warnings(i), "cannot store") })
	}
	c.writeUntilAcknowledged(2)
	c.awaitSame("there is room again", [3]int{})
}
