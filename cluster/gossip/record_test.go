package gossip_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
)

func TestRecord(t *testing.T) {
	const record gossip.Record[[]string] = "list"
	synctest.Test(t, func(t *testing.T) {
		net := new(clustertest.Network)
		d1, _ := gossiptest.Join(t, net, "d1", cluster.Director)
		d2, stop := gossiptest.Join(t, net, "d2", cluster.Director, d1.Address().String())
		expect := func(err error, want string) {
			t.Helper()
			time.Sleep(time.Minute)
			var got string
			for r, v := range record.All(d1) {
				got += fmt.Sprint(r.Node, *v, " ")
			}
			for _, name := range []string{"d1", "d2", "unknown"} {
				if v := record.Of(d1, name); (v != nil) != strings.Contains(got, name) || v != nil && !strings.Contains(got, fmt.Sprint(name, v)) {
					t.Errorf("the record of %s is %v, but all are %s", name, v, got)
				}
			}
			got += fmt.Sprint(maps.Collect(record.Alive(d1, "d1")))
			if got != want || err != nil {
				t.Fatalf("got %s, want %s (error %v)", got, want, err)
			}
		}
		expect(errors.Join(record.Publish(d1, []string{"a"}), record.Publish(d2, []string{"b"})), "d1[a] d2[b] map[d2:[b]]")
		expect(d2.Publish("list", []byte(`["c", 1]`)), "d1[a] map[]")
		expect(d2.Publish("list", []byte(`["c"]`)), "d1[a] d2[c] map[d2:[c]]")
		stop()
		expect(nil, "d1[a] d2[c] map[]")

		own := func() weak.Pointer[string] { return weak.Make(&maps.Collect(record.Alive(d1))["d1"][0]) }
		cached := own()
		if cached != own() {
			t.Error("an unchanged record was decoded again")
		}
		record.Unpublish(d1)
		expect(nil, "d2[c] map[]")
		runtime.GC()
		if cached.Value() != nil {
			t.Error("the cache keeps a removed record")
		}
	})
}

func TestCallFormat(t *testing.T) {
	const typed, raw = gossip.Call[gossip.EventsRequest, []uint64](gossip.KindEvents), gossip.Call[[]byte, []byte](gossip.KindEvents)
	next := func(_ context.Context, _ string, q gossip.EventsRequest) ([]uint64, error) {
		return []uint64{q.After + 1}, nil
	}
	synctest.Test(t, func(t *testing.T) {
		n, _ := gossiptest.JoinWith(t, new(clustertest.Network), "d1", cluster.Director, func(n *cluster.Node) { typed.Serve(n, next) })
		if got, err := typed.Ask(t.Context(), n, "d1", gossip.EventsRequest{After: 1}); fmt.Sprint(got) != "[2]" {
			t.Errorf("got %v, %v", got, err)
		}
		if got, err := raw.Ask(t.Context(), n, "d1", []byte(`{"after":1,"of_a_later_release":1}`)); string(got) != "[2]" {
			t.Errorf("got %q, %v", got, err)
		}
		if _, err := raw.Ask(t.Context(), n, "d1", nil); !errors.As(err, new(*cluster.RemoteError)) {
			t.Errorf("an empty request: got %v, want a remote error", err)
		}
	})
}
