package director

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/internal/gossip"
)

// peers provides access to the other directors of the cluster and their last announcements.
type peers struct {
	node *cluster.Node
	o    *settings.Options

	election   *lease.Keeper            // set before Run
	nextVoters atomic.Pointer[[]string] // the voters in this director's file, if a reload has changed them
}

// All implements [replica.Peers].
func (p *peers) All() []string {
	return slices.DeleteFunc(p.membership().directors, func(name string) bool { return name == p.o.Name })
}

// Live implements [replica.Peers].
func (p *peers) Live() []string {
	var out []string
	for _, name := range p.All() {
		if x, ok := p.node.Member(name); ok && x.State == cluster.Alive {
			out = append(out, name)
		}
	}
	return out
}

// Request implements [replica.Peers].
func (p *peers) Request(ctx context.Context, peer string, request []byte) ([]byte, error) {
	if err := p.sameCluster(peer); err != nil {
		return nil, err
	}
	return p.node.Request(ctx, peer, gossip.KindReplica, request)
}

// admit rejects requests from nodes that are not directors of this cluster.
func (p *peers) admit(from string) error {
	if !slices.Contains(p.membership().directors, from) {
		return fmt.Errorf("%s is not a director of this cluster", from)
	}
	return nil
}

// awaitAdmission rejects a request about the specification unless it comes from a director of this cluster. It waits briefly, because the
// first request of a director can overtake its announcements.
func (p *peers) awaitAdmission(ctx context.Context, from string) error {
	records, stop := p.node.WatchRecords(gossip.DirectorRecord, gossip.VotersRecord)
	defer stop()
	timeout := time.After(time.Second)
	for {
		err := p.admit(from)
		if err == nil {
			err = p.sameCluster(from)
		}
		if err == nil {
			return nil
		}
		select {
		case <-records:
		case <-timeout:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// sameCluster returns an error unless a director may exchange specifications with this one. A node that has no ID yet could still join
// either of two clusters, so it must get its list of voters first.
func (p *peers) sameCluster(name string) error {
	if p.election == nil || p.o.Mode != settings.Lease {
		return nil
	}
	own := p.election.Membership()
	for r, d := range p.announcements {
		switch {
		case r.Node != name:
		case isForeign(own.Identity.Cluster(), d.Cluster):
			return errors.New(foreignWarning(name))
		case d.Cluster != 0 && d.Cluster != own.Identity.ID:
			return fmt.Errorf("this director has not joined the cluster of %s yet", name)
		default:
			return nil
		}
	}
	return fmt.Errorf("%s has not announced itself as a director of this cluster yet", name)
}

// announcements yields the last announcement of each director, including this one and those that are no longer alive.
func (p *peers) announcements(yield func(*cluster.Record, *gossip.Director) bool) {
	directors := p.membership().directors
	for _, r := range p.node.Records(gossip.DirectorRecord) {
		var d gossip.Director
		if slices.Contains(directors, r.Node) && json.Unmarshal(r.Value, &d) == nil && !yield(&r, &d) {
			return
		}
	}
}

// alive returns the announcements of the live directors by name, including this one.
func (p *peers) alive() map[string]gossip.Director {
	out := make(map[string]gossip.Director)
	for r, d := range p.announcements {
		if r.State == cluster.Alive {
			out[r.Node] = *d
		}
	}
	return out
}

// others is like alive, but without this director.
func (p *peers) others() map[string]gossip.Director {
	out := p.alive()
	delete(out, p.o.Name)
	return out
}

// substitute returns the name of another director that, according to its announcement, can serve a group; "" if there is none.
func (p *peers) substitute(group string) string {
	best := ""
	for name, d := range p.others() {
		if _, unfit := d.Unfit[group]; !unfit && (best == "" || name < best) {
			best = name
		}
	}
	return best
}

// successors reports whether a director other than the active one could currently take over a group, as far as known. why contains the
// reasons for those that could not. Directors that have left the cluster gracefully are ignored.
func (p *peers) successors(group, active string) (some bool, why []string) {
	unfit := make(map[string]string)
	for r, d := range p.announcements {
		unfit[r.Node] = gossip.IneligibilityOf(d.Ineligible, d.Unfit, group).Text
	}
	for _, name := range p.membership().directors {
		m, seen := p.node.Member(name)
		reason := unfit[name]
		switch {
		case name == active || m.State == cluster.Left:
			continue
		case !seen:
			reason = "never seen"
		case m.State != cluster.Alive:
			reason = m.State.String()
		}
		if reason == "" {
			some = true
			continue
		}
		why = append(why, fmt.Sprintf("%s (%s)", name, reason))
	}
	return some, why
}

// noSuccessor returns the reason why no other director could currently take over a group from this one; "" if one could.
func (p *peers) noSuccessor(group string) string {
	some, why := p.successors(group, p.o.Name)
	switch {
	case some:
		return ""
	case len(why) == 0:
		return "no other director can take group " + group
	}
	return fmt.Sprintf("no other director could take group %s: %s", group, strings.Join(why, ", "))
}

// tableProblem returns the reason why this director cannot be active if its IPVS table cannot be read or changed. If that applies to all
// other directors, too, the result is "".
func (p *peers) tableProblem(tableError string) string {
	if tableError != "" {
		for _, d := range p.others() {
			if d.TableError == "" {
				return "the IPVS table cannot be read or changed: " + tableError
			}
		}
	}
	return ""
}

// otherHolder returns the other director that is active for a group, according to both the election and its own announcement; "" if there
// is none. A vote alone does not prove a majority, and an announcement outlives its director.
func (p *peers) otherHolder(ctx context.Context, group string) string {
	st, err := p.election.Status(ctx, group)
	if err != nil || st.Holder == "" || !slices.Contains(p.others()[st.Holder].Active, group) {
		return ""
	}
	return st.Holder
}

// hasSubstitute reports whether another director can serve any group.
func (p *peers) hasSubstitute() bool {
	return slices.ContainsFunc(p.o.Groups, func(group string) bool { return p.substitute(group) != "" })
}
