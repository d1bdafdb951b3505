package siteview

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
)

func TestIncompleteStandbys(t *testing.T) {
	type report = gossip.TableReport
	static := &spec.Spec{Services: []spec.Service{{RealServers: make([]spec.RealServer, 1)}}}
	pool := &spec.Spec{Services: []spec.Service{{Pool: "web"}}}
	for name, tc := range map[string]struct {
		spec            *spec.Spec
		holder, standby *report
		active          uint64 // of 100
		want            string
	}{
		"complete, with other counts":   {static, &report{}, &report{Complete: true}, 40, ""},
		"incomplete, with close counts": {static, &report{WithoutAgent: 7}, &report{Lacks: true}, 99, "7 at risk"},
		"agents restore all":            {pool, &report{}, &report{Lacks: true}, 0, "behind 0 at risk"},
		"only persistent clients":       {static, &report{WithoutAgent: 7}, &report{}, 100, "0 at risk"},
		"no services":                   {new(spec.Spec), &report{}, &report{Lacks: true}, 0, ""},
		"an old standby":                {static, &report{WithoutAgent: 7}, nil, 40, "behind 7 at risk"},
		"an old holder":                 {static, nil, &report{Lacks: true}, 40, "behind 60 at risk"},
		"an old holder with agents":     {pool, nil, &report{Lacks: true}, 40, "behind 0 at risk"},
		"an old holder, close counts":   {static, nil, &report{Lacks: true}, 95, ""},
	} {
		members := []api.Member{
			{State: "alive", Conns: &gossip.Conns{Active: tc.active}, Sync: &gossip.SyncReport{Table: tc.standby}},
			{State: "alive", Conns: &gossip.Conns{Active: 100}, Sync: &gossip.SyncReport{Table: tc.holder}, Active: []string{"default"}},
		}
		markBehind(members, tc.spec)
		got := map[bool]string{true: "behind "}[members[0].Behind]
		if i := members[0].Incomplete; i != nil {
			got += fmt.Sprintf("%d at risk", i.AtRisk)
		}
		if got != tc.want || members[1].Incomplete != nil {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestRestartedStandbyIsIncomplete(t *testing.T) {
	for epoch, want := range map[uint64]bool{1: false, 2: true, 3: true} {
		sync := &gossip.SyncReport{Enabled: true, Table: &gossip.TableReport{Complete: true}}
		got := withoutStaleTable(sync, &cluster.Record{Version: cluster.Version{Epoch: epoch}}, &cluster.Member{Start: 2})
		if got.Table.Complete != want || !sync.Table.Complete {
			t.Errorf("a report of epoch %d, after start 2: %+v", epoch, sync.Table)
		}
	}
}
