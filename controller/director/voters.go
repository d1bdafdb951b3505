package director

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/director/internal/quorum"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
)

// Voters announces the voters in force and those in this director's file, and reports the progress of their change.
type Voters struct {
	o        *clusterconf.Options
	log      *slog.Logger
	events   events
	node     *cluster.Node
	election *lease.Keeper
	peers    *peers.Peers
	changed  func() // called when there are changes to announce

	announcing sync.Mutex
}

// follow announces the voters after each value on listed, until ctx ends.
func (v *Voters) follow(ctx context.Context, listed <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-listed:
			v.announce()
		}
	}
}

// wanted returns the voters in the file of each live node, in the format of an [election.VoterList].
func (v *Voters) wanted() map[string]string {
	out := make(map[string]string)
	for name, record := range gossip.VotersRecord.Alive(v.node) {
		out[name] = strings.Join(slices.Sorted(slices.Values(record.Wanted)), ",")
	}
	return out
}

// announce publishes the voters of this director and its cluster.
func (v *Voters) announce() {
	if v.o.Mode == clusterconf.Priority {
		return
	}
	v.announcing.Lock()
	defer v.announcing.Unlock()
	var next []string
	if p := v.peers.NextVoters(); p != nil {
		next = *p
	}
	if err := gossip.PublishVoters(v.node, v.o, v.election.Membership(), next); err != nil {
		v.log.Warn("failed to announce the voters in force", "error", err)
	}
	v.changed()
}

// setNext records the voters of a file that was reloaded. They take effect at the next start, but already show who is leaving.
func (v *Voters) setNext(o *clusterconf.Options) {
	names := o.Names()
	if slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(v.o.Names()))) {
		v.peers.SetNextVoters(nil)
	} else {
		v.peers.SetNextVoters(&names)
	}
	v.announce()
}

// problems reports files that name voters other than those in force, and what a change is waiting for.
func (v *Voters) problems(ctx context.Context) (out []problem.Problem) {
	if v.o.Mode == clusterconf.Priority {
		return nil
	}
	if next := v.peers.NextVoters(); next != nil {
		names := strings.Join(*next, ", ")
		out = append(out, problem.Remark.Newf("the file of %s names new voters (%s): run drover restart there", v.o.Name, names))
	}
	wanted := v.wanted()
	for _, group := range v.o.Groups {
		st, err := v.election.Status(ctx, group)
		if err != nil || st.Voters.New == "" {
			continue
		}
		for _, p := range problem.Remark.Each(voterChange(st.Voters, wanted, st.Holder)...) {
			if !slices.Contains(out, p) { // all groups have the same list, except briefly during a change
				out = append(out, p)
			}
		}
	}
	return out
}

// voterChange describes the progress of a change of the voters. wanted contains the lists in the files of the nodes, holder is the active
// director.
func voterChange(l election.VoterList, wanted map[string]string, holder string) (out []string) {
	if l.Changing() {
		return []string{fmt.Sprintf("the voters are changing: a director needs a majority of %s and of %s", spaced(l.Old), spaced(l.New))}
	}
	nodes := make(map[string][]string) // by the list in their files
	for node, list := range wanted {
		if list != l.New {
			nodes[list] = append(nodes[list], node)
		}
	}
	for list, names := range nodes {
		slices.Sort(names)
		text := fmt.Sprintf("voters in force are %s; the file of %s names %s", spaced(l.New), strings.Join(names, ", "), spaced(list))
		switch agreed := func(node string) bool { return wanted[node] == list }; {
		case holder == "":
			text += ": a director must be active to change them; if most voters in force are lost for good, run drover voters force"
		case !quorum.HasMajority(election.VoterList{Old: l.New, New: list}, agreed):
			text += ": they change when the files of most voters, old and new, agree"
		case !slices.Contains(strings.Split(list, ","), holder):
			text += fmt.Sprintf(": the change waits for %s, which is being removed, to hand over to a director with that file", holder)
		case !slices.Contains(names, holder):
			text += fmt.Sprintf(": the change waits for %s, which is active: run drover restart there", holder)
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return out
}

func spaced(names string) string { return strings.ReplaceAll(names, ",", ", ") }

// Force puts the voters in this director's file into force although a majority of the previous ones is lost. It returns an error
// while that majority responds, because the list then changes automatically, and if the new voters have no majority either.
func (v *Voters) Force(ctx context.Context) (voters []string, err error) {
	if v.o.Mode == clusterconf.Priority {
		return nil, admin.Refuse(http.StatusConflict, "mode priority has no voters")
	}
	voters = slices.Sorted(slices.Values(v.o.Names()))
	for _, group := range v.o.Groups {
		st, err := v.election.Status(ctx, group)
		if err != nil {
			return nil, err
		}
		if st.Holder != "" && !st.Alone {
			return nil, admin.Refuse(http.StatusConflict, "%s is active for group %s: the voters change without force, see drover status",
				st.Holder, group)
		}
		alive := func(name string) bool {
			m, ok := v.node.Member(name)
			return name == v.o.Name || (ok && m.State == cluster.Alive)
		}
		missing := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return alive(name) && st.Missing[name] == "" })
		if 2*len(missing) >= len(voters) {
			return nil, admin.Refuse(http.StatusConflict, "the voters in this director's file (%s) have no majority without %s: "+
				"remove lost voters from the files and restart, or serve for now with: drover promote --alone --for 1h",
				strings.Join(voters, ", "), strings.Join(missing, ", "))
		}
		if l := st.Voters; l.New != "" && quorum.HasMajority(l, alive) {
			return nil, admin.Refuse(http.StatusConflict,
				"a majority of the voters in force (%s) is up: the voters change without force, see drover status", l)
		}
	}
	if err := v.election.ForceVoters(ctx); err != nil {
		return nil, err
	}
	v.events.add(slog.LevelWarn, "election", "voters are now %s, by force", strings.Join(voters, ", "))
	return voters, nil
}
