package director

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/quorum"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
)

// wantedVoters returns the voters in the file of each live node, in the format of an [election.VoterList].
func (d *Director) wantedVoters() map[string]string {
	out := make(map[string]string)
	for name, v := range gossip.VotersRecord.Alive(d.Node) {
		out[name] = strings.Join(slices.Sorted(slices.Values(v.Wanted)), ",")
	}
	return out
}

// announceVoters publishes the voters of this director and its cluster.
func (d *Director) announceVoters() {
	if d.Settings.Mode == clusterconf.Priority {
		return
	}
	d.announcingVoters.Lock()
	defer d.announcingVoters.Unlock()
	var next []string
	if p := d.peers.NextVoters(); p != nil {
		next = *p
	}
	if err := gossip.PublishVoters(d.Node, d.Settings, d.Election.Membership(), next); err != nil {
		d.log.Warn("failed to announce the voters in force", "error", err)
	}
	d.announceSoon()
}

// setNextVoters records the voters of a file that was reloaded. They take effect at the next start, but already show who is leaving.
func (d *Director) setNextVoters(o *clusterconf.Options) {
	names := o.Names()
	if slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(d.Settings.Names()))) {
		d.peers.SetNextVoters(nil)
	} else {
		d.peers.SetNextVoters(&names)
	}
	d.announceVoters()
}

// VoterWarnings reports files that name voters other than those in force, and what a change is waiting for.
func (d *Director) VoterWarnings(ctx context.Context) []string {
	return problem.Texts(d.voterProblems(ctx))
}

func (d *Director) voterProblems(ctx context.Context) (out []problem.Problem) {
	if d.Settings.Mode == clusterconf.Priority {
		return nil
	}
	if next := d.peers.NextVoters(); next != nil {
		names := strings.Join(*next, ", ")
		out = append(out, problem.Remark.Newf("the file of %s names new voters (%s): run drover restart there", d.Settings.Name, names))
	}
	wanted := d.wantedVoters()
	for _, group := range d.Settings.Groups {
		st, err := d.Election.Status(ctx, group)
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

// ForceVoters puts the voters in this director's file into force although a majority of the previous ones is lost. It returns an error
// while that majority responds, because the list then changes automatically, and if the new voters have no majority either.
func (d *Director) ForceVoters(ctx context.Context) (voters []string, err error) {
	if d.Settings.Mode == clusterconf.Priority {
		return nil, admin.Refuse(http.StatusConflict, "mode priority has no voters")
	}
	voters = slices.Sorted(slices.Values(d.Settings.Names()))
	for _, group := range d.Settings.Groups {
		st, err := d.Election.Status(ctx, group)
		if err != nil {
			return nil, err
		}
		if st.Holder != "" && !st.Alone {
			return nil, admin.Refuse(http.StatusConflict, "%s is active for group %s: the voters change without force, see drover status",
				st.Holder, group)
		}
		alive := func(name string) bool {
			m, ok := d.Node.Member(name)
			return name == d.Settings.Name || ok && m.State == cluster.Alive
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
	if err := d.Election.ForceVoters(ctx); err != nil {
		return nil, err
	}
	d.events.add(slog.LevelWarn, "election", "voters are now %s, by force", strings.Join(voters, ", "))
	return voters, nil
}

// Directors returns the names of the directors of this cluster, including those that are joining or leaving.
func (d *Director) Directors() []string { return d.peers.Membership().Directors }

// Leaving returns the directors that are being removed from the cluster.
func (d *Director) Leaving() []string {
	m := d.peers.Membership()
	return slices.DeleteFunc(slices.Clone(m.Directors), func(name string) bool { return !m.Leaving(name) })
}

// Foreign returns the live nodes of other clusters.
func (d *Director) Foreign() []string { return d.peers.Membership().Foreign }

// Voters returns the voters in force together with those in this director's file.
func (d *Director) Voters() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.Election.Membership().Voters(), d.Settings.Names()))))
}
