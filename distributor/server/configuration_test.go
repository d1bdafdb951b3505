package server

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// clusterNode runs a node on the loopback interface until the test ends.
func clusterNode(t *testing.T, name, key string, role cluster.Role, prepare func(*cluster.Node), join ...netip.AddrPort) *cluster.Node {
	t.Helper()
	o := &clusterconf.Options{Name: name, Address: nettest.Free(t), Label: "drover", KeyFile: key, Join: join}
	n, err := gossip.NewNode(o, role, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	prepare(n)
	runtest.Start(t, n.Run)
	<-n.Ready()
	return n
}

func TestConfigurationFromTheCluster(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "web1") }))
	t.Cleanup(s.Close)
	back := nettest.Port(s.Listener)
	at := nettest.Free(t).String()
	_, port, _ := net.SplitHostPort(at)

	key := filepath.Join(t.TempDir(), "key")
	clustertest.WriteKey(t, key)
	var current atomic.Pointer[gossip.Distribution]
	d1 := clusterNode(t, "d1", key, cluster.Director, func(n *cluster.Node) {
		n.HandleRequest(gossip.KindDistribution, func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(current.Load()) })
	})
	publish := func(version, routes string) {
		t.Helper()
		current.Store(&gossip.Distribution{Version: version,
			Content: fmt.Sprintf("{listeners: [{address: 127.0.0.1, port: %s}], pools: [{name: app, port: %s}], %s}", port, back, routes)})
		if err := gossip.DirectorRecord.Publish(d1, gossip.Director{Spec: gossip.Spec{Source: "replicated", Version: version}}); err != nil {
			t.Fatal(err)
		}
	}
	publish("1.1", "routes: [{pool: app}]")
	web1 := clusterNode(t, "web1", key, cluster.RealServer, func(*cluster.Node) {}, d1.Address())
	if err := gossip.AgentRecord.Publish(web1, gossip.Agent{Pool: "app", Address: netip.MustParseAddr("127.0.0.1"), Weight: 1}); err != nil {
		t.Fatal(err)
	}

	start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: "", acme_storage: acme.json}
http: {listen: ""}
cluster: {name: l1, address: "%s", key_file: %s, voters: [{name: d1, address: "%s"}]}
`, nettest.Free(t).String(), key, d1.Address()))
	eventually(t, "the member of the pool serves", func() bool { return ask("http://"+at) == "web1" })
	publish("1.2", "routes: [{path: /new, answer: {body: new}}, {pool: app}]")
	eventually(t, "the new route is in force", func() bool { return ask("http://"+at+"/new") == "new" && ask("http://"+at) == "web1" })

	seen := func(ok func(gossip.Distributing) bool) func() bool {
		return func() bool {
			for _, r := range gossip.DistributorRecord.Raw(d1) {
				var d gossip.Distributing
				if r.Node == "l1" && json.Unmarshal(r.Value, &d) == nil && ok(d) {
					return true
				}
			}
			return false
		}
	}
	eventually(t, "the director knows", seen(func(d gossip.Distributing) bool { return d.Version == "1.2" && d.Error == "" && d.Routes == 2 }))
	publish("1.3", "routes: [{pool: gone}]")
	eventually(t, "the director knows what is wrong", seen(func(d gossip.Distributing) bool { return d.Version == "1.2" && d.Error != "" }))
	if got := ask("http://" + at + "/new"); got != "new" {
		t.Errorf("after an invalid specification: got %q, want the previous configuration", got)
	}
	publish("1.4", "routes: [{pool: app}], drained: [web1]")
	eventually(t, "a drained server gets nothing", func() bool { return ask("http://"+at) != "web1" })
}
