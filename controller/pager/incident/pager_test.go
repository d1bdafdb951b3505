package incident

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// channelSinks is one sink whose events a test receives and accepts itself.
type channelSinks chan notify.Event

func (channelSinks) IncidentSinks() map[string]notify.Subscription {
	return map[string]notify.Subscription{"pager": {}}
}

func (c channelSinks) SendIncident(_ string, e notify.Event) { c <- e }

func (channelSinks) RetainIncidents(string, func(*notify.Event) bool) {}

func startPager(t *testing.T, n *cluster.Node) (*Pager, channelSinks) {
	sinks := make(channelSinks, 100)
	p := New(Options{Node: n, Foreign: func() []string { return []string{"foreign"} }, Sinks: sinks, Log: slog.New(slog.DiscardHandler)})
	runtest.Start(t, func(ctx context.Context) error { p.Run(ctx); return nil })
	return p, sinks
}

// evaluate passes some problems of a site to pagers for 10 s.
func evaluate(s *site, pagers []*Pager, problems ...problem.Problem) {
	for range 5 {
		for _, p := range pagers {
			survey := s.survey(problems)
			survey.Time, survey.Cluster = time.Now(), s.cluster(p.o.Node.Name())
			p.Evaluate(&survey)
		}
		time.Sleep(interval)
	}
}

func TestPagersShareIncidentsAndDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, net := newSite(t), new(clustertest.Network)
		n1, _ := gossiptest.Join(t, net, "d1", cluster.Director)
		n2, _ := gossiptest.Join(t, net, "d2", cluster.Director, n1.Address().String())
		sender, _ := startPager(t, n1)
		standby, relayed := startPager(t, n2)
		both, began := []*Pager{sender, standby}, time.Now()
		evaluate(s, both, down("mx1"))
		e := <-relayed
		if took := time.Since(began); e.Key != "host/mx1" || took < relayDelay || took > 2*relayDelay {
			t.Errorf("the standby has sent %+v after %s", e, took)
		}
		Finished("pager", &e, notify.Accepted)
		s.left = []string{"mx1"}
		evaluate(s, both)
		if got := sender.Open(); len(got) != 1 || len(got[0].Delivered) != 1 || got[0].Awaits == "" {
			t.Errorf("the sender has %+v", got)
		}
		if pools, found := standby.DeleteServer("mx1", false); !found || len(pools) != 1 {
			t.Errorf("got %v, %t", pools, found)
		}
		for range 2 {
			evaluate(s, both)
		}
		if got := standby.Open(); len(got) > 0 {
			t.Errorf("after the deletion, the standby has %+v", got)
		}
	})
}

func TestOnlyAnUndeliveredIncidentIsRetracted(t *testing.T) {
	for _, delivered := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			n, _ := gossiptest.Join(t, new(clustertest.Network), "d1", cluster.Director)
			p, sent := startPager(t, n)
			s.active = ""
			evaluate(s, []*Pager{p}, vipDown(webVIP))
			open := <-sent
			s.active = "d1"
			for range 2 {
				evaluate(s, []*Pager{p})
			}
			end := <-sent
			if delivered {
				Finished("pager", &open, notify.Accepted)
			}
			if Doubtful(&end).IsZero() || end.State != notify.Resolved || Retract(&end) == delivered {
				t.Errorf("delivered %t: the end is %+v", delivered, end)
			}
			time.Sleep(2 * requeueDelay)
			if offered := len(sent) > 0; offered != delivered {
				t.Errorf("delivered %t: the end is offered again: %t", delivered, offered)
			}
		})
	}
}

func TestBeginningWaitsForTheFile(t *testing.T) {
	for _, stalls := range []bool{false, true} {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			n, _ := gossiptest.Join(t, new(clustertest.Network), "d1", cluster.Director)
			sent := make(channelSinks, 1)
			p := New(Options{Node: n, Foreign: func() []string { return nil }, Sinks: sent, DataDir: dir, Log: slog.New(slog.DiscardHandler)})
			evaluate(newSite(t), []*Pager{p}, allDown...)
			p.exchange()
			if !stalls {
				runtest.Start(t, func(ctx context.Context) error { p.store.run(ctx, p.stored); return nil })
			}
			e := <-sent
			AwaitStored(t.Context(), &e)
			list, waited := p.store.load().List, time.Since(e.Time)
			if stored := len(list) == 1 && p.desk.ledger.owesEnd(&list[0]); stored == stalls || (waited == maxStoreWait) != stalls {
				t.Errorf("the disk stalls: %t; after %s, the file has %+v", stalls, waited, list)
			}
		})
	}
}

func TestFailureToShareIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := gossiptest.Join(t, new(clustertest.Network), "d1", cluster.Director)
		for i := range cluster.MaxRecords {
			_ = n.Publish(fmt.Sprint("other", i), nil) // the last ones may exceed the limit already
		}
		var log strings.Builder
		New(Options{Node: n, Foreign: func() []string { return nil }, Sinks: queues{}, Log: slog.New(slog.NewTextHandler(&log, nil))}).exchange()
		if !strings.Contains(log.String(), "failed to share") {
			t.Errorf("got %q", &log)
		}
	})
}

func TestRetract(t *testing.T) {
	opened := time.Now()
	doubtful := incident{Key: "k", Opened: opened, Tentative: true}
	for name, c := range map[string]struct {
		known           *incident
		state           string
		retracted, kept bool
	}{
		"it is forgotten":               {nil, notify.Resolved, true, false},
		"it is tentative":               {&doubtful, notify.Open, true, false},
		"a sink has its beginning":      {&incident{Opened: opened}, notify.Open, true, true},
		"that sink needs its end":       {&incident{Opened: opened}, notify.Resolved, false, true},
		"a later one has its key":       {&incident{Opened: opened.Add(time.Minute)}, notify.Resolved, true, true},
		"the later one is in doubt too": {&incident{Opened: opened.Add(time.Minute), Tentative: true}, notify.Open, true, true},
	} {
		p := &Pager{desk: newDesk("d1", queues{}), changed: make(chan struct{}, 1)}
		if c.known != nil {
			p.desk.ledger.incidents["k"] = c.known
		}
		retracted := Retract(&notify.Event{Key: "k", State: c.state, Mark: mark{incident: doubtful, pager: p}})
		if kept := len(p.desk.ledger.incidents) > 0; retracted != c.retracted || kept != c.kept {
			t.Errorf("%s: retracted is %t, and kept is %t", name, retracted, kept)
		}
	}
	if got := Doubtful(&notify.Event{Mark: mark{incident: incident{Opened: opened}}}); !got.IsZero() {
		t.Errorf("an ordinary incident is doubtful since %s", got)
	}
}

func TestPeersAreTheOtherDirectorsOfTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(clustertest.Network)
		n1, _ := gossiptest.Join(t, net, "d1", cluster.Director)
		p, _ := startPager(t, n1)
		for _, name := range []string{"d2", "foreign"} {
			n, _ := gossiptest.Join(t, net, name, cluster.Director, n1.Address().String())
			startPager(t, n)
		}
		time.Sleep(5 * time.Second) // for gossip
		if got := slices.Collect(maps.Keys(p.peers())); !slices.Equal(got, []string{"d2"}) {
			t.Errorf("got %q", got)
		}
	})
}
