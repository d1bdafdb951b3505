package apiserver

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// A change keeps its version when another director becomes active, so that it stays valid for --if-version.
func TestVersionsAreStable(t *testing.T) {
	dir := t.TempDir()
	store, err := replica.Open(filepath.Join(dir, "data", "spec"))
	if err != nil {
		t.Fatal(err)
	}
	err = store.Update(func(l replica.Log) (replica.Log, error) {
		l, _, err := l.Propose(3, replica.Version{}, []byte("vips: []\nservices: []\n"), replica.Meta{Node: "d2", When: time.Now()})
		for epoch := uint64(4); epoch < 7 && err == nil; epoch++ {
			l, _, _, err = l.Restate(epoch)
		}
		return l.Acknowledge(l.Version()), err
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	voters := "[{name: d1, address: " + nettest.Free(t).String() + "}]"
	d := joined(t, dir, "director: {interface: lo}\ncluster: {name: d1, key_file: key, voters: "+voters+"}\n")
	const want = "3.1"
	if got := d.Document().Version; got != want {
		t.Errorf("the specification has version %s, want %s", got, want)
	}
	if list, err := d.History(t.Context()); err != nil || len(list) != 1 || list[0].Version != want || !list[0].Acked {
		t.Errorf("the history is %+v, %v", list, err)
	}
	if got := d.View.Named(d.director.Specification.Source()); got.Version != want || got.Acked != want {
		t.Errorf("the status has version %s, acknowledged %s", got.Version, got.Acked)
	}
	v, err := replica.ParseVersion(want)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.director.Specification.Log().CheckBase(v); err != nil {
		t.Error(err)
	}
}
