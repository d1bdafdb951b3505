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
	"github.com/drover-lb/drover/internal/notify"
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
		d := build(t, file, path, dir, func(notify.Event) {})
		if got := d.vips.arbiter != nil; got != tc.want {
			t.Errorf("%s: has an arbiter: %t, want %t", tc.name, got, tc.want)
		}
	}
}

// build returns a director on a fake kernel. It does not run.
func build(t *testing.T, f *spec.File, path, dataDir string, event func(notify.Event)) *Director {
	t.Helper()
	k := kerneltest.New("lo")
	c, err := OpenCluster(ClusterOptions{File: f, Path: path, DataDir: dataDir, Kernel: k, Event: event, Log: slog.New(slog.DiscardHandler),
		Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	d, err := New(c, Options{Controller: controller.Options{Kernel: k}, Table: k.Services, Health: health.New(health.Options{}),
		Announce: func(...netip.Addr) {}})
	if err != nil {
		t.Fatal(err)
	}
	return d
}
