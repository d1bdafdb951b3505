package verdict

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// checkTrackers evaluates the trackers. A preference that fails on a standby matters if no other standby passes all trackers. checkStandby
// reports the required ones.
func (s *Site) checkTrackers(r *report) {
	s.checkPorts(r)
	anyGroup := func(f func(g *api.Group) bool) bool {
		return slices.ContainsFunc(s.Cluster.Groups, func(g api.Group) bool { return f(&g) })
	}
	for i := range s.Cluster.Trackers {
		t := &s.Cluster.Trackers[i]
		switch p := (problem.Details{Node: t.Director, Text: t.String()}); {
		case t.State == string(gossip.TrackerStarting):
			r.add(problem.TrackerStarting, problem.Details{Node: t.Director,
				Text: fmt.Sprintf("tracker %s has not passed on %s yet", t.Name, t.Director)})
		case t.State == string(gossip.TrackerIdle) && t.Reason != "":
			r.add(problem.Remark, problem.Details{Node: t.Director,
				Text:  fmt.Sprintf("tracker %s failed when %s was last active", t.Name, t.Director),
				Cause: t.Reason, Fix: "repair the program, and test it with drover promote " + t.Director})
		case anyGroup(func(g *api.Group) bool { return g.Active == t.Director && t.Fails(g.Name) }):
			r.add(problem.TrackerFails, p)
		case t.Required, t.OtherRole:
		case anyGroup(func(g *api.Group) bool { return t.Fails(g.Name) && !s.hasFitStandby(g) }):
			kind := problem.StandbyTrackerFails
			if slices.ContainsFunc(s.Cluster.Members, func(m api.Member) bool { return m.Name == t.Director && m.Routing != nil }) {
				kind = problem.AnycastTrackerFails
			}
			r.add(kind, p)
		case anyGroup(func(g *api.Group) bool { return t.Fails(g.Name) }):
			r.add(problem.Remark, p)
		}
	}
}

// hasFitStandby reports whether a group has a live standby on which none of its trackers has found a fault.
func (s *Site) hasFitStandby(g *api.Group) bool {
	return slices.ContainsFunc(s.Cluster.Members, func(m api.Member) bool {
		liveStandby := m.Role == "director" && m.State == alive && m.Name != g.Active
		return liveStandby &&
			!slices.ContainsFunc(s.Cluster.Trackers, func(t admin.Tracker) bool { return t.Director == m.Name && t.Fails(g.Name) && !t.OtherRole })
	})
}

// checkPorts evaluates the floating addresses.
func (s *Site) checkPorts(r *report) {
	for i := range s.Cluster.Groups {
		g := &s.Cluster.Groups[i]
		for _, vip := range g.VIPs {
			for _, t := range s.deadPorts(vip) {
				r.add(problem.PortDown, problem.Details{VIP: vip, Port: t.Port, WholePort: true, Node: g.Active,
					Text:  fmt.Sprintf("port %d of VIP %s serves no clients", t.Port, vip),
					Cause: fmt.Sprintf("tracker %s fails on %s (%s), and no other director is better", t.Name, t.Director, t.Reason),
					Fix:   fmt.Sprintf("start or restart the program that serves port %d, on any director", t.Port)})
			}
		}
	}
}

// markDeadPorts marks the floating addresses whose program responds on no host.
func (s *Site) markDeadPorts(vips []VIP) {
	for i := range vips {
		if dead := s.deadPorts(vips[i].Address); len(dead) > 0 {
			vips[i].Outage = fmt.Sprintf("port %d responds on no host", dead[0].Port)
		}
	}
}

// deadPorts returns a tracker for each port of a VIP without services that fails on its holder, unless the VIP is about to move to a
// better director.
func (s *Site) deadPorts(vip string) (dead []*admin.Tracker) {
	if len(s.Cluster.Trackers) == 0 {
		return nil
	}
	i := slices.IndexFunc(s.Cluster.Groups, func(g api.Group) bool { return slices.Contains(g.VIPs, vip) })
	if i < 0 {
		return nil
	}
	g := &s.Cluster.Groups[i]
	ports := s.portsOf(vip, g)
	for j := range s.Cluster.Trackers {
		t := &s.Cluster.Trackers[j]
		retrying := t.State == string(gossip.TrackerStarting) && t.Reason != "" && (t.Groups == nil || slices.Contains(t.Groups, g.Name))
		fails := retrying || (t.Fails(g.Name) && !t.Required)
		isNew := slices.Contains(ports, t.Port) && !slices.ContainsFunc(dead, func(x *admin.Tracker) bool { return x.Port == t.Port })
		if t.Director == g.Active && fails && isNew {
			dead = append(dead, t)
		}
	}
	if len(dead) == 0 || s.hasService(vip) || s.hasBetterStandby(g) {
		return nil
	}
	return dead
}

// portsOf returns the ports at which a VIP has served clients. Before the first one, that is the first local port that its holder tracks.
func (s *Site) portsOf(vip string, g *api.Group) []uint16 {
	if used := s.Cluster.UsedPorts[vip]; len(used) > 0 {
		return used
	}
	for i := range s.Cluster.Trackers {
		t := &s.Cluster.Trackers[i]
		applies := t.Groups == nil || slices.Contains(t.Groups, g.Name)
		if t.Port != 0 && t.Director == g.Active && applies {
			return []uint16{t.Port}
		}
	}
	return nil
}

// hasBetterStandby reports whether the trackers prefer an eligible standby to the active director of a group.
func (s *Site) hasBetterStandby(g *api.Group) bool {
	penalty := make(map[string]int)
	for i := range s.Cluster.Trackers {
		if t := &s.Cluster.Trackers[i]; t.Fails(g.Name) {
			penalty[t.Director] += t.Weight
		}
	}
	return slices.ContainsFunc(s.Cluster.Members, func(m api.Member) bool {
		return m.Role == "director" && m.State == alive && m.Ineligibility(g.Name).Text == "" && penalty[m.Name] < penalty[g.Active]
	})
}
