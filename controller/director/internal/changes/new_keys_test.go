//test:soak-cluster-race

package changes

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/controller/director/internal/peers/peerstest"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
)

func TestNewKeysNeedAllDirectors(t *testing.T) {
	peerstest.Run(t, func(t *testing.T, d *peerstest.Pair) {
		var st *store.Store
		var err error
		gossiptest.JoinWith(t, new(clustertest.Network), "d1", cluster.Director, func(n *cluster.Node) { // d.Node accepts no more handlers
			o := store.Options{Settings: d.Settings, Node: n, Peers: d.Peers, File: &spec.File{Replicated: true}, DataDir: t.TempDir(),
				Log: slog.New(slog.DiscardHandler)}
			o.Logs, err = store.OpenLogs(o.File, "", o.DataDir, nil)
			if err == nil {
				st, err = store.Open(o)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		s, announce := &Sequencer{store: st, o: Options{Peers: d.Peers}}, d.Announce
		const old, sources = "vips: []\nservices: []\n", "sources: [{name: a, addresses: [192.0.2.128/26]}]\n"
		const rejected = "line 3: sources is not supported by the version on d2"
		for _, tc := range []struct {
			keys          []string
			content, want string
		}{
			{nil, old, "<nil>"},
			{nil, old + sources, rejected},
			{slices.DeleteFunc(speckeys.All(), func(key string) bool { return key == "sources" }), old + sources, rejected},
			{speckeys.All(), old + sources, "<nil>"},
		} {
			announce(gossip.Director{Keys: tc.keys})
			err := s.rejectNewKeys(&request{Change: admin.Change{Force: true}}, &draft{content: []byte(tc.content)})
			if !strings.Contains(fmt.Sprint(err), tc.want) {
				t.Errorf("d2 supports %d keys, %q: got %v, want %s", len(tc.keys), tc.content, err, tc.want)
			}
		}
		announce(gossip.Director{})
		const source = "vips: [192.0.2.130]\nservices: [{address: 192.0.2.130, port: 80, min_servers: 1, real_servers: [10.0.0.1]}]\n"
		err = s.rejectNewKeys(&request{Source: "a"}, &draft{content: []byte(source)})
		if !strings.Contains(fmt.Sprint(err), "source a: line 2: services.min_servers is not supported by the version on d2") {
			t.Errorf("a new key in a source: %v", err)
		}
		announce(gossip.Director{Keys: speckeys.All()})
		// This node also announces itself as a distributor, first without keys like an earlier release.
		const slow = old + "listeners: [{address: 10.0.0.9, port: 80}]\nroutes: [{pool: a}]\n" +
			"pools: [{name: a, port: 80, slow_start: 30s, real_servers: [10.0.0.1]}]\n"
		check := func(content string) error { return s.rejectNewKeys(&request{}, &draft{content: []byte(content)}) }
		if err := gossip.DistributorRecord.Publish(d.Node, gossip.Distributing{}); err != nil {
			t.Fatal(err)
		}
		err = check(slow)
		if !strings.Contains(fmt.Sprint(err), "slow_start is not supported by the version on d1") || check(old+sources) != nil {
			t.Errorf("with an older distributor: %v; for a key of directors: %v", err, check(old+sources))
		}
		if err := errors.Join(gossip.KeysRecord.Publish(d.Node, speckeys.All()), check(slow)); err != nil {
			t.Errorf("with a current distributor: %v", err)
		}
	})
}
