package director

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

// With a lease, the arbiter would ignore the claims of unknown hosts. A standalone director has mode priority, but no peers.
func TestOnlyClustersInModePriorityHaveAnArbiter(t *testing.T) {
	const node = "name: d1, key_file: key, voters: [{name: d1, address: 127.0.0.1}]"
	for _, tc := range []struct {
		name, cluster string
		want          bool
	}{
		{"mode priority", "cluster: {mode: priority, " + node + "}", true},
		{"mode lease", "cluster: {" + node + "}", false},
		{"standalone", "", false},
	} {
		dir := t.TempDir()
		clustertest.WriteKey(t, filepath.Join(dir, "key"))
		path := filepath.Join(dir, "d.yaml")
		file, err := spec.Parse(path, []byte("director: {interface: lo}\nvips: []\nservices: []\n"+tc.cluster))
		if err != nil {
			t.Fatal(err)
		}
		d, err := New(Options{File: file, Path: path, DataDir: dir, Controller: controller.Options{Kernel: kerneltest.New("lo")},
			Health: health.New(health.Options{}), Announce: func(...netip.Addr) {}, Event: func(Event) {},
			Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry()})
		if err != nil {
			t.Fatal(err)
		}
		if got := d.vips.arbiter != nil; got != tc.want {
			t.Errorf("%s: has an arbiter: %t, want %t", tc.name, got, tc.want)
		}
	}
}
