package server

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// A distributor predicts which specifications it rejects, and starts with the last one that worked instead of them.
func TestRejectedSpecifications(t *testing.T) {
	t.Parallel()
	dir, at := t.TempDir(), nettest.Free(t)
	key, path := filepath.Join(dir, "key"), filepath.Join(dir, "distributor.yaml")
	clustertest.WriteKey(t, key)
	occupied, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = occupied.Close() })
	var current atomic.Pointer[gossip.Distribution]
	d1 := clusterNode(t, "d1", key, cluster.Director, func(n *cluster.Node) {
		n.HandleRequest(gossip.KindDistribution, func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(current.Load()) })
	})
	publish := func(version, content string) {
		current.Store(&gossip.Distribution{Version: version, Content: content})
		if err := gossip.DirectorRecord.Publish(d1, gossip.Director{Spec: gossip.Spec{Version: version}}); err != nil {
			t.Fatal(err)
		}
	}
	content := func(body, listener string) string {
		return fmt.Sprintf("{listeners: [{address: 127.0.0.1, port: %d}%s], routes: [{answer: {body: %s}}]}", at.Port(), listener, body)
	}
	filetest.Replace(t, path, fmt.Sprintf("distributor: {threads: 1, socket: \"\", acme_storage: acme.json}\nhttp: {listen: \"\"}\n"+
		"cluster: {name: l1, address: %q, key_file: key, voters: [{name: d1, address: %q}]}\n", nettest.Free(t), d1.Address()))
	run := func() (stop func()) {
		return runtest.Start(t, func(ctx context.Context) error {
			return Run(ctx, newProcess(t, path, slog.New(slog.DiscardHandler)), Upgrades{})
		})
	}
	await := func(body, rejected string) {
		t.Helper()
		polltest.Until(t, "it serves "+body+" and rejects "+rejected, func() bool {
			var d gossip.Distributing
			list := gossip.DistributorRecord.Raw(d1)
			return len(list) == 1 && list[0].State == cluster.Alive && json.Unmarshal(list[0].Value, &d) == nil && d.Rejected == rejected &&
				ask("http://"+at.String()) == body
		})
	}
	good := content("good", "")
	publish("2.1", good)
	stop := run()
	await("good", "")
	for i, c := range []struct{ name, listener, want string }{
		{"a missing certificate", ", {address: 127.0.0.1, port: 1443, protocol: https, certificates: [{cert: typo, key: typo}]}", "no such file"},
		{"an occupied port", ", {address: 127.0.0.1, port: " + nettest.Port(occupied) + "}", "already in use"},
	} {
		bad, version := content("bad", c.listener), fmt.Sprint("2.", i+2)
		b, _ := json.Marshal(gossip.Preview{Present: gossip.Share{Distribution: good}, Next: gossip.Share{Distribution: bad}})
		var got gossip.Previewed
		b, err := d1.Request(t.Context(), "l1", gossip.KindPreview, b)
		if err != nil || json.Unmarshal(b, &got) != nil || !strings.Contains(got.Error, c.want) || got.RejectsPresent || got.Private {
			t.Errorf("%s: the preview is %+v, %v", c.name, got, err)
		}
		stop()
		publish(version, bad)
		stop = run()
		await("good", version)
	}
	publish("1.1", content("rebuilt", "")) // the directors have lost their disks
	await("rebuilt", "")
}
