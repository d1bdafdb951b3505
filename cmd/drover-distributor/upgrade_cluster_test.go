package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// The listeners and the members of the pool come from the cluster, whose port the new process gets only after it has begun to serve.
func TestUpgradeInCluster(t *testing.T) {
	x := install(t)
	var uploading atomic.Bool
	app := nettest.Listen(t, "tcp", "127.0.0.1:0")
	go func() {
		_ = http.Serve(app, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			uploading.Store(true)
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusNoContent)
		}))
	}()
	key, network := filepath.Join(t.TempDir(), "key"), fmt.Sprintf("127.%d.%d.", 100+rand.IntN(100), 1+rand.IntN(250))
	clustertest.WriteKey(t, key)
	d1, err := cluster.New(cluster.Options{
		Name: "d1", Role: cluster.Director, Label: clusterconf.DefaultLabel, Bind: netip.MustParseAddrPort(network + "1:7946"), KeyFile: key,
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	d1.HandleRequest(gossip.KindDistribution, func(context.Context, string, []byte) ([]byte, error) {
		return json.Marshal(gossip.Distribution{Version: "1.1", Content: fmt.Sprintf("listeners: [{address: [127.0.0.1, 127.0.0.2], port: %d}]\n"+
			"pools: [{name: app, port: %s}]\nroutes: [{pool: app}]\ndistributor: {access_log: '-'}", x.web.Port(), nettest.Port(app))})
	})
	runtest.Start(t, d1.Run)
	publish := func(key string, record any) {
		if err := gossip.Record[any](key).Publish(d1, record); err != nil {
			t.Fatal(err)
		}
	}
	member := func(weight uint32) {
		publish(gossip.AgentRecord.Key(), gossip.Agent{Pool: "app", Address: netip.MustParseAddr("127.0.0.1"), Weight: weight})
		polltest.Until(t, fmt.Sprint("the member has weight ", weight), func() bool {
			pools := x.status().Pools
			return len(pools) == 1 && len(pools[0].Servers) == 1 && pools[0].Servers[0].Weight == int(weight)
		})
	}
	publish(gossip.DirectorRecord.Key(), gossip.Director{Spec: gossip.Spec{Version: "1.1"}})
	filetest.Replace(t, x.file, fmt.Sprintf("distributor: {threads: 1, socket: %s, acme_storage: acme.json}\nhttp: {listen: \"\"}\n"+
		"cluster: {name: l1, address: %s2, key_file: %s, voters: [{name: d1, address: %[2]s1}]}\n", x.socket, network, key))
	old := x.start()
	member(1)
	upload := nettest.Dial(t, x.web.String())
	_, _ = io.WriteString(upload, "POST /upload HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n1")
	polltest.Until(t, "the upload has begun", uploading.Load)
	defer x.load()()
	if _, err := x.upgrade(); err != nil {
		t.Fatal(err)
	}
	member(2)
	polltest.Until(t, "the log has been flushed", func() bool { return strings.Contains(old.Log(), `"POST"`) })
	_, _ = io.WriteString(upload, "2")
	polltest.Until(t, "the old process has logged the upload", func() bool { return strings.Contains(old.Log(), `"/upload"`) })
}
