package page

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/phrase"
)

// promotion is the plan for making a director active.
type promotion struct {
	cluster *api.Cluster
	to      *api.Member
	moving  []*api.Group
	staying []string // a sentence for each group that the director cannot take
}

// promote makes a director the active one for all groups that it can take.
func (p *changer) promote(ctx context.Context, who string, w *changeRequest) (*routes.PageResult, error) {
	c, err := p.director.LocalCluster(ctx)
	if err != nil {
		return nil, err
	}
	plan, err := planPromotion(c, w.Node)
	if err != nil {
		return nil, err
	}
	handovers := plan.handovers(who + ", on the page")
	if w.DryRun {
		out := &routes.PageResult{Title: fmt.Sprintf("Make %s the active director?", w.Node), Button: "Promote " + w.Node}
		for _, h := range handovers {
			for _, text := range p.director.Reversals(h) {
				out.Effects = append(out.Effects, "WARNING: "+text+".")
			}
		}
		out.Effects = append(out.Effects, plan.effects()...)
		return out, nil
	}
	p.director.AddEvent(slog.LevelInfo, notifyconf.Handover, fmt.Sprintf("%s promotes %s on the page", who, w.Node))
	for _, h := range handovers {
		if err := p.director.Handover(ctx, h); err != nil {
			return nil, err
		}
	}
	return &routes.PageResult{Effects: append([]string{w.Node + " is active."}, plan.staying...)}, nil
}

// planPromotion returns an error with the reason if the director cannot take any group.
func planPromotion(c *api.Cluster, node string) (*promotion, error) {
	i := slices.IndexFunc(c.Members, func(m api.Member) bool { return m.Name == node && m.Role == "director" })
	if i < 0 {
		return nil, admin.Refuse(http.StatusNotFound, "there is no director %q", node)
	}
	p, obstacle := &promotion{cluster: c, to: &c.Members[i]}, ""
	for j := range c.Groups {
		g := &c.Groups[j]
		switch why := p.obstacle(g); {
		case why != "":
			obstacle = why
			if g.Active != node {
				p.staying = append(p.staying, fmt.Sprintf("Group %s does not move: %s.", g.Name, why))
			}
		case g.Active != node:
			p.moving = append(p.moving, g)
		}
	}
	if len(p.moving) == 0 {
		return nil, admin.Refuse(http.StatusUnprocessableEntity, "%s", cmp.Or(obstacle, node+" is already active"))
	}
	return p, nil
}

// obstacle returns why the director cannot be active for a group; "" if no reason is known.
func (p *promotion) obstacle(g *api.Group) string {
	name, self := p.to.Name, p.to.Name == p.cluster.Node
	ineligible := p.to.Ineligibility(g.Name)
	if self {
		ineligible = g.Ineligibility() // more recent than its announcement
	}
	alive := len(slices.DeleteFunc(slices.Clone(g.Voters), func(voter string) bool { return !p.isAlive(voter) }))
	switch {
	case !p.isAlive(name):
		return name + " cannot take over, because " + p.to.Absence()
	case ineligible.Text != "":
		return ineligible.Sentence(name)
	case self && g.Outdated:
		return name + " cannot take over, because it lacks the latest version of the specification"
	case self && g.Blocked:
		return name + " cannot take over, because the active director still answers ARP, but its messages do not arrive"
	case p.cluster.Mode == string(clusterconf.Lease) && 2*alive <= len(g.Voters):
		return fmt.Sprintf("%s cannot get a majority, because %s reaches only %d of %d voters", name, p.cluster.Node, alive, len(g.Voters))
	}
	return ""
}

func (p *promotion) isAlive(node string) bool {
	return slices.ContainsFunc(p.cluster.Members, func(m api.Member) bool { return m.Name == node && m.State == cluster.Alive.String() })
}

// handovers returns the requests that carry out the plan.
func (p *promotion) handovers(why string) (out []gossip.Handover) {
	if len(p.staying) == 0 {
		return []gossip.Handover{{To: p.to.Name, Why: why}}
	}
	for _, g := range p.moving {
		out = append(out, gossip.Handover{Group: g.Name, To: p.to.Name, Why: why})
	}
	return out
}

// effects describes the plan.
func (p *promotion) effects() (out []string) {
	name := p.to.Name
	for _, g := range p.moving {
		when := "within a second"
		if !p.isAlive(g.Active) {
			when = "once the last lease has expired"
		}
		out = append(out, fmt.Sprintf("%s moves from %s to %s %s.",
			cmp.Or(phrase.List(g.VIPs, 8), "Group "+g.Name), cmp.Or(g.Active, "nobody"), name, when))
		if best := cmp.Or(g.Successors...); best != "" && best != name {
			out = append(out, fmt.Sprintf("The preferred successor for group %s is %s.", g.Name, best))
		}
	}
	out = append(out, p.staying...)
	if p.to.Behind || (p.to.Incomplete != nil && p.to.Incomplete.AtRisk > 0) {
		return append(out, name+" HAS NOT SYNCHRONISED ALL CONNECTIONS: the missing ones would break. Synchronisation takes a few minutes.")
	}
	return append(out, "Connections continue on the same real servers.")
}
