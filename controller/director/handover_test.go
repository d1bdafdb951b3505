package director

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// Handover requests to d1, one of the directors d1, d2 and d3.
func TestNextStep(t *testing.T) {
	active := election.Status{Role: election.Active, Eligible: true, Holder: "d1"}
	standby := election.Status{Eligible: true, Holder: "d2", Waiting: "d2 has the lease"}
	unfit := election.Status{Holder: "d2", Ineligible: "maintenance"}
	for _, tc := range []struct {
		name        string
		h           gossip.Handover
		st          election.Status
		noSuccessor string
		do          handoverStep
		who         string
		err         string
	}{
		{"to itself, which is active", gossip.Handover{To: "d1"}, active, "", noStep, "", ""},
		{"to itself", gossip.Handover{To: "d1"}, standby, "", takeOver, "", ""},
		{"to itself, as another one asks", gossip.Handover{To: "d1", Forwarded: true}, standby, "", takeOver, "", ""},
		{"to itself, which cannot", gossip.Handover{To: "d1"}, unfit, "", noStep, "", "d1 is not eligible for group g (maintenance)"},
		{"to another one", gossip.Handover{To: "d3"}, standby, "", askOther, "d3", ""},
		{"to another one, from here", gossip.Handover{To: "d3"}, active, "", askOther, "d3", ""},
		{"to anybody, from here", gossip.Handover{}, active, "", stepDown, "", ""},
		{"to any, without a successor", gossip.Handover{}, active, "d2 is not eligible: maintenance", noStep, "", "d2 is not eligible: maintenance; to leave the group without a director"},
		{"to anybody, from the active one", gossip.Handover{}, standby, "", askOther, "d2", ""},
		{"forwarded to the wrong director", gossip.Handover{Forwarded: true}, standby, "", noStep, "", "d1 is no longer the active director of group g"},
		{"no active director", gossip.Handover{}, election.Status{Eligible: true}, "", noStep, "", "no director is active for group g"},
		{"it was active before it was started again", gossip.Handover{}, election.Status{Eligible: true, Holder: "d1"}, "", noStep, "", "no director is active for group g"},
	} {
		step, target, err := nextStep(&tc.h, &tc.st, "d1", "g", tc.noSuccessor)
		text := ""
		if err != nil {
			text = err.Error()
		}
		if step != tc.do || target != tc.who || !strings.HasPrefix(text, tc.err) || (tc.err == "") != (err == nil) {
			t.Errorf("%s: %d %q %v", tc.name, step, target, err)
		}
	}
}

// After an operator has forced a director to become active although it lacks an acknowledged change, which no other director has,
// it can order changes.
func TestForcedDirectorOrdersChanges(t *testing.T) {
	for _, empty := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := soleVoter(t)
			k := d.Election
			if !empty {
				_, e, err := replica.Log{}.Propose(3, replica.Version{}, []byte("vips: []\nservices: []\n"), replica.Meta{Node: "d2", When: time.Now()})
				if err := errors.Join(err, d.store.Replica().Receive(e, e.Version)); err != nil {
					t.Fatal(err)
				}
			}
			lost := replica.Version{Epoch: 3, Index: 5}
			d.store.Replica().Acknowledged(lost) // as the other directors reported before they failed
			if err := k.SetEligible(t.Context(), "default", true, ""); err != nil {
				t.Fatal(err)
			}
			if err := d.Roles.await(t.Context(), "default", election.Active); err != nil {
				t.Fatal(err)
			}
			now, _ := d.Roles.Leading()
			change := func() error {
				_, err := d.store.Replica().Change(t.Context(), now.Epoch, replica.Version{}, []byte("vips: []\nservices: []\n# another\n"),
					replica.Meta{})
				return err
			}
			if err := change(); !errors.Is(err, replica.ErrBehind) {
				t.Errorf("before the lost change is abandoned: %v", err)
			}
			if err := d.Roles.Handover(t.Context(), gossip.Handover{To: "d1", Force: true}); err != nil {
				t.Fatal(err)
			}
			d.store.Replica().Acknowledged(lost) // as the announcements repeat it
			if err := change(); err != nil || !lost.Less(d.store.Log().Acked()) {
				t.Errorf("after that: %v, acknowledged is %v", err, d.store.Log().Acked())
			}
		})
	}
}

// roleRecorder passes the roles of an election to a table.
type roleRecorder struct{ table *roleTable }

func (r roleRecorder) Role(c election.RoleChange)   { r.table.groups[c.Group].set(c) }
func (roleRecorder) Extended(string, time.Duration) {}
func (roleRecorder) Event(election.Event)           {}
func (roleRecorder) Late(time.Duration)             {}

// soleVoter returns director d1 of two with a replicated specification, and runs an election in which it is the only voter.
func soleVoter(t *testing.T) *Director {
	t.Helper()
	o := &clusterconf.Options{Name: "d1", Groups: []string{"default"},
		Voters: []clusterconf.Voter{{Name: "d1", Director: true}, {Name: "d2", Director: true}}}
	start := time.Now()
	k, err := lease.New(lease.Options{
		Config: election.Config{Self: "d1", Candidate: true, Voters: []string{"d1"}, Groups: o.Groups, Lease: clusterconf.DefaultLease,
			Incarnation: 1, Epoch: 8},
		Now:  func() time.Duration { return time.Hour + time.Since(start) },
		Send: func(string, []byte) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	var c *Cluster
	gossiptest.JoinWith(t, new(clustertest.Network), "d1", cluster.Director, func(n *cluster.Node) {
		c = clusterOf(o, n, k)
		useFile(t, c, &spec.File{Cluster: o, Replicated: true, Unknown: true})
	})
	runtest.Start(t, func(ctx context.Context) error { return k.Run(ctx, roleRecorder{c.roles}) })
	return withRoles(c)
}
