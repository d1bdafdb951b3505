package siteview

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/timelimit"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// Cluster returns the state of the cluster, optionally with the health checks. During drains, it queries the active directors.
func (s *Reader) Cluster(ctx context.Context, checks bool) (*api.Cluster, error) {
	local := s.ClusterWithoutChecks
	if checks {
		local = s.LocalCluster
	}
	out, err := local(ctx)
	if err != nil {
		return nil, err
	}
	if st, err := s.director.Controller.BriefStatus(ctx); err == nil && len(st.Drains) > 0 {
		if v, _, err := s.newView(ctx, s.listOnce(ctx), ActivePeers); err == nil {
			v.eachService(func(svc *api.Service) { out.Drains = append(out.Drains, drainedServers(svc)...) })
		}
	}
	return out, nil
}

// LocalCluster returns the state of the cluster as known to this director, without querying others.
func (s *Reader) LocalCluster(ctx context.Context) (*api.Cluster, error) {
	out, err := s.ClusterWithoutChecks(ctx)
	if err == nil {
		out.Checks, _ = s.Checks(ctx) // none if the controller does not respond
	}
	return out, err
}

// shortcuts returns the states of the shortcuts that live directors have published.
func (s *Reader) shortcuts() (out []api.Shortcut) {
	for name, record := range gossip.ShortcutRecord.Alive(s.director.Node) {
		out = append(out, api.Shortcut{Node: name, Shortcut: record})
	}
	return out
}

// fencing describes how leases are enforced now.
func (s *Reader) fencing() string {
	if err := s.director.FenceError(); err != nil {
		return "the VIPs' lifetime only, so a frozen director may keep answering for that long: " + strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return s.o.Fencing
}

// ClusterWithoutChecks returns what this director knows about the cluster, without the state of each real server.
func (s *Reader) ClusterWithoutChecks(ctx context.Context) (*api.Cluster, error) {
	d, o := s.director, s.director.Settings
	now := d.Report(ctx)
	out := &api.Cluster{
		Node: o.Name, Label: o.Label, Mode: string(o.Mode), Lease: o.Lease.Seconds(), Fingerprint: o.Fingerprint(), Started: s.start,
		Maintenance: d.Eligibility.Maintenance(), Fence: s.fencing(), Spec: s.Named(d.Specification.Source()), Sync: now.Sync,
		Problems: d.Problems(ctx),
	}
	out.Members = membersOf(d.Node.Members(), o, s.start)
	out.ID = d.Election.Membership().Identity.Cluster().String()
	s.addAnnouncements(out.Members)
	leaving, voters, modules := d.Membership.Leaving(), d.Membership.Voters(), d.Standings.MissingModules()
	active := make(map[string]string) // by group: the director that announced that it is active
	for i := range out.Members {
		x := &out.Members[i]
		x.Voter, x.Leaving = slices.Contains(voters, x.Name), slices.Contains(leaving, x.Name)
		x.MissingModules = modules[x.Name]
		for _, g := range x.Active {
			active[g] = x.Name
		}
		if x.Name == o.Name && x.Spec != nil {
			x.Sync, x.Conns = &now.Sync, now.Connections
		}
	}
	if o.Sync.Enabled {
		f, _ := d.Specification.InForce()
		markBehind(out.Members, &f.Spec)
	}
	f, _ := d.Specification.InForce()
	for _, name := range slices.Sorted(slices.Values(o.Groups)) {
		st, err := d.Election.Status(ctx, name)
		if err != nil {
			return nil, err
		}
		role, since, _ := d.Roles.Of(name)
		g := groupOf(&st, o, role.Why, since, lease.Now())
		g.Active = cmp.Or(g.Active, active[name])
		g.ActiveSince = s.activeSince(&g)
		g.Moving = !o.Standalone && isMoving(&st, len(f.Spec.VIPs), lease.Now())
		g.Successors = d.Standings.Ranking(name, g.Active)
		if !g.Eligible {
			g.Code = d.Eligibility.IneligibleCode(name)
		}
		for _, v := range f.Spec.VIPs {
			if s.director.Roles.GroupOf(v.Group) == name && !v.IsAnycast() {
				g.VIPs = append(g.VIPs, v.Prefix.Addr().String())
			}
		}
		if some, why := d.Membership.Successors(name, g.Active); !some {
			g.Cost = 0
			if g.Active != "" && len(g.VIPs) > 0 && len(why) > 0 && !awaitsPromotion(out.Members, name) {
				out.Problems = append(out.Problems, problem.Remark.Newf(
					"if %s failed now, %s would be down, because no other director could take over: %s",
					g.Active, phrase.List(g.VIPs, 8), strings.Join(why, ", ")))
			}
		}
		out.Groups = append(out.Groups, g)
	}
	s.rivals.mark(out.Groups, out.Members, o.Name, time.Now())
	s.addVerdictInputs(ctx, out, &f.Spec)
	s.o.Files.AddTo(out)
	out.Shortcuts = s.shortcuts()
	removeFormerHolders(out.Members, out.Groups)
	out.Problems = append(out.Problems, s.o.Tickets.Problems()...)
	switch {
	case o.Standalone:
		out.Mode = api.Standalone
	case o.Mode == clusterconf.Priority:
		out.Problems = append(out.Problems, problem.Remark.Newf("mode priority: a partition would leave two active directors (split brain)"))
	}
	s.onsets.Mark(out.Problems, time.Now())
	out.Warnings = problem.Texts(out.Problems)
	return out, nil
}

// activeSince returns [api.Group].ActiveSince.
func (s *Reader) activeSince(g *api.Group) time.Time {
	if g.Role == election.Active.String() {
		return g.Since
	}
	for name, d := range gossip.DirectorRecord.Alive(s.director.Node) {
		if name == g.Active {
			return d.Activations[g.Name].Since
		}
	}
	return time.Time{}
}

// awaitsPromotion reports whether a director could take a group once its host has the role that a tracker selects.
func awaitsPromotion(members []api.Member, group string) bool {
	return slices.ContainsFunc(members, func(m api.Member) bool { return m.Ineligibility(group).Code == gossip.OtherRole })
}

// addVerdictInputs adds the parts of the cluster's state that only the verdict needs.
func (s *Reader) addVerdictInputs(ctx context.Context, c *api.Cluster, inForce *spec.Spec) {
	c.Directors, c.Unfenced, c.Distributed = s.director.Membership.Directors(), s.o.Unfenced, len(inForce.Distribution.Listeners) > 0
	for i := range inForce.VIPs {
		if v := &inForce.VIPs[i]; v.Announce == spec.ByBGP {
			c.BGPVIPs = append(c.BGPVIPs, v.Prefix.Addr().String())
		}
	}
	if err := s.director.Specification.Known(ctx); err != nil {
		c.SpecUnknown = phrase.Cause(err)
	}
	for vip, why := range s.director.Withheld() {
		if c.Withheld == nil {
			c.Withheld = make(map[string]string)
		}
		c.Withheld[vip.String()] = why
	}
	c.Trackers = s.director.Standings.Trackers()
	if s.o.Notifications != nil {
		c.Notify, c.Hooks = s.o.Notifications.Sinks(), s.hooks()
	}
	c.Incidents = s.Incidents()
	c.UsedPorts = clientwatch.UsedPorts(s.director.Node)
	c.Reported, c.MaintenancePersists = s.reported(), s.director.MaintenancePersists()
	for i := range c.Members {
		c.Problems = append(c.Problems, problemsOf(&c.Members[i], c.Reported)...)
	}
	c.Problems = append(c.Problems, s.faults()...)
	for _, x := range s.director.ForeignClaims() {
		c.Claims = append(c.Claims, api.Claim{VIP: x.VIP.String(), By: x.By, Director: x.Director, Seconds: time.Since(x.Last).Seconds()})
	}
}

// Named replaces the versions of a specification by the ones that users see.
func (s *Reader) Named(v gossip.Spec) gossip.Spec {
	v.Version, v.Acked = s.director.Specification.Named(v.Version), s.director.Specification.Named(v.Acked)
	return v
}

// problemsOf returns what a distributor announces about itself. It omits the warnings that are among the reported problems.
func problemsOf(x *api.Member, reported []gossip.Reported) (out []problem.Problem) {
	if x.State != cluster.Alive.String() || x.Distributor == nil {
		return nil
	}
	if x.Distributor.Error != "" {
		out = append(out, problem.Remark.New(problem.Details{Text: x.Name + ": " + x.Distributor.Error}))
	}
	for _, text := range x.Distributor.Certificates {
		text = x.Name + ": " + text
		if !slices.ContainsFunc(reported, func(r gossip.Reported) bool { return strings.HasPrefix(text, r.Text) }) {
			out = append(out, problem.Remark.New(problem.Details{Text: text}))
		}
	}
	return out
}

// membersOf lists the nodes of a cluster, with voters that were never seen.
func membersOf(nodes []cluster.Member, o *clusterconf.Options, start time.Time) (out []api.Member) {
	for _, x := range nodes {
		_, votes := o.Voter(x.Name)
		out = append(out, api.Member{Name: x.Name, Role: x.Role.String(), Address: x.Address.String(), State: x.State.String(),
			Since: x.Since, Version: x.Version, Voter: votes})
	}
	for _, v := range o.Voters {
		if !slices.ContainsFunc(out, func(x api.Member) bool { return x.Name == v.Name }) {
			role := cluster.Witness
			if v.Director {
				role = cluster.Director
			}
			out = append(out, api.Member{Name: v.Name, Role: role.String(), Address: v.Address.String(), State: "never seen",
				Since: start, Voter: true})
		}
	}
	return out
}

// addAnnouncements adds their records to the members, which then share slices and maps with all other readers.
func (s *Reader) addAnnouncements(members []api.Member) {
	node, foreign := s.director.Node, s.director.Membership.Foreign()
	byName := make(map[string]*api.Member, len(members))
	for i := range members {
		byName[members[i].Name] = &members[i]
	}
	for r, a := range gossip.AgentRecord.All(node) {
		if x := byName[r.Node]; x != nil {
			x.Agent = a
		}
	}
	for r, d := range gossip.DistributorRecord.All(node) {
		if x := byName[r.Node]; x != nil {
			x.Distributor, d.Version = d, s.director.Specification.Named(d.Version)
		}
	}
	for name, h := range gossip.HoldingRecord.Alive(node) {
		if x := byName[name]; x != nil {
			x.Holds, x.Unserved = heldVIPs(&h)
		}
	}
	for r, d := range gossip.DirectorRecord.All(node) {
		x := byName[r.Node]
		if x == nil || slices.Contains(foreign, r.Node) {
			continue // its roles and its specification are those of another cluster
		}
		m, _ := node.Member(r.Node)
		x.Spec, x.Sync, x.Conns = new(s.Named(d.Spec)), withoutStaleTable(d.Sync, r, &m), d.Conns
		if r.State == cluster.Alive {
			x.Active, x.Routing, x.Unfit, x.Ineligible, x.Reach = d.Active, d.Routing, d.Unfit, d.Ineligible, d.Reach
			x.PreemptionWaits = d.PreemptionWaits
		}
	}
}

// heldVIPs returns the sorted VIPs that a director holds, and those that it does not serve.
func heldVIPs(h *gossip.Holding) (vips, unserved []string) {
	for _, held := range h.Groups {
		for _, a := range held.VIPs {
			vips = append(vips, a.String())
		}
	}
	for _, a := range h.Unserved {
		unserved = append(unserved, a.String())
	}
	slices.Sort(vips)
	return vips, unserved
}

// removeFormerHolders removes groups from directors that have lost them, because their announcements from before a failover are outdated.
func removeFormerHolders(members []api.Member, groups []api.Group) {
	for i := range members {
		m := &members[i]
		m.Active = slices.DeleteFunc(slices.Clone(m.Active), func(group string) bool {
			return slices.ContainsFunc(groups, func(g api.Group) bool { return g.Name == group && g.Active != "" && g.Active != m.Name })
		})
	}
}

// isMoving returns [api.Group].Moving for a site with that many VIPs.
func isMoving(st *election.Status, vips int, now time.Duration) bool {
	return st.Role != election.Standby && now-st.Since < api.MoveTime+timelimit.ForVIPs(vips)
}

// groupOf returns the state of a group according to the election. why and since describe this director's role.
func groupOf(st *election.Status, o *clusterconf.Options, why string, since time.Time, now time.Duration) api.Group {
	g := api.Group{Name: st.Group, Role: st.Role.String(), Active: st.Holder, Since: since, Epoch: st.Epoch, Why: why, Eligible: st.Eligible,
		Lease: st.Lease.Seconds(), BaseLease: st.BaseLease.Seconds(), LeaseWhy: cmp.Or(st.Strained, st.Steady), Voters: st.Voters.Names(),
		Blocked: st.Blocked}
	if st.Voters.Changing() {
		g.FormerVoters = strings.Split(st.Voters.Old, ",")
	}
	switch {
	case st.Role != election.Active:
		g.Why = st.Waiting
	case o.Standalone:
		g.Why = "standalone director"
	}
	if !st.Eligible {
		g.Reason = st.Ineligible
	}
	g.Alone, g.Outdated = st.Alone, st.Outdated
	if st.AloneUntil == election.Forever {
		g.Keeps = true
	} else if st.AloneUntil > now {
		g.AloneLeft = (st.AloneUntil - now).Seconds()
	}
	if st.Until != election.Forever {
		g.Margin = st.Margin.Seconds()
	}
	g.Cost = st.Cost.Seconds()
	if st.Cost > 0 && o.Mode == clusterconf.Lease {
		g.Cost = (st.Cost + o.Lease/8).Seconds() // plus the election of the successor
	}
	g.Votes = votesOf(st, o, now)
	return g
}

func votesOf(st *election.Status, o *clusterconf.Options, now time.Duration) (out []api.Vote) {
	for i := range st.Votes {
		v := voteOf(&st.Votes[i], o.Name, now)
		if v.Code != election.OtherConfig.Code() && v.Code != election.OtherCluster.Code() && st.Missing[v.Voter] != "" { // an outdated answer
			v = voteOf(&election.Vote{Voter: v.Voter, Heard: st.Votes[i].Heard, Silent: st.Votes[i].Silent}, o.Name, now)
		}
		if !st.Eligible && st.Role == election.Standby && st.Votes[i].Refused == "" {
			v = api.Vote{Voter: v.Voter, Code: api.VoteNotAsked, Reason: "not asked, because this director is not eligible"}
		}
		out = append(out, v)
	}
	return out
}

// voteOf returns the last response of a voter to self.
func voteOf(v *election.Vote, self string, now time.Duration) api.Vote {
	x := api.Vote{Voter: v.Voter, Reason: v.Refused, Code: v.Refusal.Code(), Holder: v.Holder}
	switch {
	case v.Granted > now:
		x.For, x.Left = self, (v.Granted - now).Seconds()
	case v.Free:
		x.Code, x.Reason = api.VoteFree, "would grant"
	case v.Refusal == election.OtherConfig || v.Refusal == election.OtherCluster:
	case !v.Heard:
		x.Code, x.Reason = api.VoteSilent, "has never responded"
	case v.Refused == "":
		x.Code, x.Reason = api.VoteSilent, "no response for "+v.Silent.Round(time.Millisecond).String()
	}
	return x
}
