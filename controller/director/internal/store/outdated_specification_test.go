package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/problem"
)

// d1 lacks an acknowledged change, and its voter rejects it for that reason.
func TestResumeOlder(t *testing.T) {
	change := func(s *Follower, l replica.Log, text string) replica.Log {
		t.Helper()
		l, e, err := l.Propose(3, replica.Version{}, []byte("vips: []\nservices: []\n# "+text+"\n"), replica.Meta{Node: "d1", When: time.Now()})
		if err := errors.Join(err, s.store.rep.Receive(e, replica.Version{})); err != nil {
			t.Fatal(err)
		}
		return l
	}
	for name, test := range map[string]struct {
		present, has bool // d2 is alive; it has the change
		active       bool
		index        uint64 // of the final version of d1
		warns        string
	}{
		"d2 is missing":       {warns: "drover promote --force d1", index: 1},
		"d2 lacks it as well": {present: true, active: true, index: 1},
		"d2 has it":           {present: true, has: true, index: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var net clustertest.Network
				s, n := replicating(t, &net, "d1")
				one := change(s, replica.Log{}, "one")
				if test.present {
					d2, _ := replicating(t, &net, "d2", n.Address().String())
					l := change(d2, replica.Log{}, "one")
					if test.has {
						change(d2, l, "two")
					}
					for len(s.o.Peers.Live()) == 0 {
						time.Sleep(100 * time.Millisecond)
					}
				}
				k := s.o.Election
				go s.keepAcknowledged(t.Context())
				if err := errors.Join(k.SetVersions(t.Context(), election.Version(one.Version()), election.Version{Epoch: 3, Index: 2}),
					k.SetEligible(t.Context(), "default", true, "")); err != nil {
					t.Fatal(err)
				}
				for range 8 {
					time.Sleep(catchUpInterval)
					s.resumeOlder(t.Context())
				}
				time.Sleep(catchUpInterval)
				now, _ := s.o.Role()
				got := s.store.Log().Version()
				if (now.Role == election.Active) != test.active || got.Index != test.index || (got.Epoch > 3) != test.active {
					t.Errorf("d1 is %v with version %v", now.Role, got)
				}
				if got := fmt.Sprint(problem.Texts(s.Problems())); !strings.Contains(got, test.warns) ||
					test.warns == "" && strings.Contains(got, "promote") {
					t.Errorf("warnings: %q", got)
				}
			})
		})
	}
}
