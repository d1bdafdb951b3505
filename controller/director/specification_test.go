package director

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/replica"
)

// If the stored specification does not fit a director, for example after a change of its file, the director reports that, and neither
// it nor the agents of real servers mistake it for a specification without services and VIPs.
func TestStoredSpecificationDoesNotFit(t *testing.T) {
	dir := t.TempDir()
	clustertest.WriteKey(t, filepath.Join(dir, "key"))
	store, err := replica.Open(filepath.Join(dir, "data", "spec"))
	if err != nil {
		t.Fatal(err)
	}
	err = store.Update(func(l replica.Log) (replica.Log, error) {
		next, _, err := l.Propose(1, replica.Version{}, []byte("vips: [{address: 192.0.2.10, group: gold}]\nservices: []\n"), replica.Meta{Node: "d1", When: time.Now()})
		return next, err
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "d.yaml")
	file, err := spec.Parse(path, []byte("director: {interface: lo}\ncluster: {name: d1, key_file: key, voters: [{name: d1, address: 127.0.0.1}]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	var events eventRecorder
	d := build(t, file, path, filepath.Join(dir, "data"), events.event)
	f, unfit := d.Specification.InForce()
	if source := d.Specification.Source(); !f.Unknown || unfit == "" || source.Hash != "" || !strings.Contains(source.Error, `"gold"`) {
		t.Errorf("unknown %t, unfit %q, announced as %+v", f.Unknown, unfit, source)
	}
	if len(events.list) != 1 || events.list[0].Kind != "spec" || !strings.Contains(events.list[0].Text, `"gold"`) {
		t.Errorf("events: %+v", events.list)
	}
}
