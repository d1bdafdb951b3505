package gossip_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
)

// Voters that are to restart in the same second do so one after the other, each as soon as the one before is back.
func TestVotersRestartInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		voters := []string{"a", "b", "c"}
		a, stopA := gossiptest.Join(t, &net, "a", cluster.Director)
		seed := a.Address().String()
		b, stopB := gossiptest.Join(t, &net, "b", cluster.Director, seed)
		c, stopC := gossiptest.Join(t, &net, "c", cluster.Witness, seed)
		other, _ := gossiptest.Join(t, &net, "web", cluster.RealServer, seed)
		for len(c.Members()) < 4 || len(a.Members()) < 4 || len(b.Members()) < 4 {
			time.Sleep(100 * time.Millisecond)
		}
		var mu sync.Mutex
		var order []string
		away := 0
		var all sync.WaitGroup
		for _, x := range []struct {
			n    *cluster.Node
			stop func()
		}{{c, stopC}, {b, stopB}, {a, stopA}} {
			all.Go(func() {
				for {
					turn, err := gossip.AwaitRestart(t.Context(), x.n, voters)
					if err != nil {
						t.Error(err)
						return
					}
					if len(turn.WaitsFor) == 0 {
						break
					}
				}
				mu.Lock()
				order = append(order, x.n.Name())
				if away++; away > 1 {
					t.Errorf("%d voters are away: %v", away, order)
				}
				mu.Unlock()
				x.stop()
				time.Sleep(2 * time.Second)
				gossiptest.Join(t, &net, x.n.Name(), cluster.Director, other.Address().String())
				mu.Lock()
				away--
				mu.Unlock()
			})
		}
		start := time.Now()
		all.Wait()
		if slices.Sort(order); !slices.Equal(order, voters) || time.Since(start) > time.Minute {
			t.Errorf("%v have restarted after %v", order, time.Since(start))
		}
		if turn, err := gossip.AwaitRestart(t.Context(), other, voters); err != nil || len(turn.WaitsFor) > 0 {
			t.Errorf("a node without a vote waits for %v, %v", turn.WaitsFor, err)
		}
	})
}

func TestSpeakersRestartInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		a, _ := gossiptest.Join(t, &net, "a", cluster.Director)
		b, _ := gossiptest.Join(t, &net, "b", cluster.Director, a.Address().String())
		time.Sleep(time.Second)
		back := time.Now().Add(12 * time.Second)
		for i, step := range []struct {
			node     *cluster.Node
			waitsFor []string
		}{{b, nil}, {a, []string{"b"}}, {a, nil}} {
			turn, err := gossip.AwaitSpeakerRestart(t.Context(), step.node, []string{"a", "b"}, func() bool { return time.Now().After(back) })
			if err != nil || !slices.Equal(turn.WaitsFor, step.waitsFor) {
				t.Fatalf("request %d waits for %v, %v", i, turn.WaitsFor, err)
			}
		}
	})
}

func TestDirectorWaitsForItsOwnSpeaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		a, _ := gossiptest.Join(t, &net, "a", cluster.Director)
		time.Sleep(time.Second)
		voters, back := []string{"a"}, time.Now().Add(5*time.Second)
		if _, err := gossip.AwaitSpeakerRestart(t.Context(), a, voters, func() bool { return time.Now().After(back) }); err != nil {
			t.Fatal(err)
		}
		for _, want := range [][]string{{"the speaker of a"}, nil} {
			if turn, err := gossip.AwaitRestart(t.Context(), a, voters); err != nil || !slices.Equal(turn.WaitsFor, want) {
				t.Fatalf("waits for %v, want %v; %v", turn.WaitsFor, want, err)
			}
			time.Sleep(5 * time.Second)
		}
	})
}
