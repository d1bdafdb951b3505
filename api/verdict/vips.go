package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec/timelimit"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// claimTTL is how long another host's claim to a VIP affects the verdict, in seconds.
const claimTTL = 30

// notServed is the state of a VIP without a director, or without a route.
const notServed = "not served"

// VIP is a VIP with the directors that serve it.
type VIP struct {
	Address   string
	Director  string // "none" if no director is active; several for an anycast VIP
	Interface string // "" if another director serves it
	State     string
	Remark    string
	Since     time.Time
	// Outage is why no client is served although a director has the VIP; "" if that has not been observed.
	Outage string
}

// Served reports whether a director has the VIP, and routers have a route to it.
func (v *VIP) Served() bool {
	state := directorstatus.VIPState(v.State)
	return state == directorstatus.VIPHeld || state == directorstatus.VIPStatic || state == directorstatus.VIPHidden
}

// VIPs lists the VIPs of the groups, each with its active director, and then the anycast VIPs.
func (s *Site) VIPs() (out []VIP) {
	local := make(map[string]*directorstatus.VIPStatus, len(s.Local.VIPs))
	for i := range s.Local.VIPs {
		local[s.Local.VIPs[i].Address.Addr().String()] = &s.Local.VIPs[i]
	}
	for i := range s.Cluster.Groups {
		g := &s.Cluster.Groups[i]
		for _, a := range g.VIPs {
			out = append(out, s.leasedVIP(g, a, local[a]))
			delete(local, a)
		}
	}
	advertised := s.advertisements()
	for i := range s.Local.VIPs {
		x := &s.Local.VIPs[i]
		if a := x.Address.Addr().String(); local[a] != nil && x.State != directorstatus.VIPLeaving {
			out = append(out, anycastVIP(a, x, advertised[a]))
		}
	}
	s.markDeadPorts(out)
	s.markOutages(out)
	return out
}

// leasedVIP returns a VIP of a group. here is its state on the reporting director, nil if that has none.
func (s *Site) leasedVIP(g *api.Group, address string, here *directorstatus.VIPStatus) VIP {
	v := VIP{Address: address, Director: g.Active, State: string(directorstatus.VIPHeld)}
	switch holder := s.member(g.Active); {
	case s.Cluster.Withheld[address] != "":
		v.State, v.Remark = notServed, s.Cluster.Withheld[address]
	case g.Active == "" && here != nil && here.State == directorstatus.VIPHeld: // a standalone director that is joining a cluster
		v.Director = s.Cluster.Node
		v.setLocal(here)
	case g.Active == "":
		v.Director, v.State, v.Since, v.Remark = "none", notServed, g.VacantSince, g.WhyStandby(s.Cluster.Node)
	case g.Active == s.Cluster.Node:
		v.setLocal(here)
	case g.Blocked: // its host answers for the VIPs
	case holder != nil && holder.State != alive:
		v.State, v.Since, v.Remark = notServed, holder.Since, g.Active+" is unreachable, and its lease has not expired yet"
	case holder != nil && slices.Contains(holder.Unserved, address):
		v.State, v.Remark = notServed, g.Active+" is active, but does not have the address; drover status there shows the reason"
	}
	return v
}

func (v *VIP) setLocal(x *directorstatus.VIPStatus) {
	if x == nil {
		return
	}
	v.Interface, v.State, v.Since, v.Remark = x.Interface, string(x.State), x.Since, x.Error
	if v.Remark == "" && !x.Carrier {
		v.Remark = x.Interface + " has no carrier"
		if v.Served() {
			v.State = "no carrier"
		}
	}
}

// advertisement describes how the directors advertise an anycast VIP.
type advertisement struct {
	directors []string
	byBGP     bool
	routed    bool // one of the directors has a session with a router
}

// advertisements returns the advertisements by VIP.
func (s *Site) advertisements() map[string]advertisement {
	out := make(map[string]advertisement)
	for _, address := range s.Cluster.BGPVIPs {
		out[address] = advertisement{byBGP: true}
	}
	for i := range s.Cluster.Members {
		m := &s.Cluster.Members[i]
		if m.Routing == nil {
			continue
		}
		routed := slices.ContainsFunc(m.Routing.Routers, established)
		for _, vip := range m.Routing.VIPs {
			address := vip.String()
			a := out[address]
			a.directors, a.routed = append(a.directors, m.Name), a.routed || routed
			out[address] = a
		}
	}
	return out
}

// anycastVIP returns a VIP that is in no group. It is served while any director advertises it.
func anycastVIP(address string, here *directorstatus.VIPStatus, a advertisement) VIP {
	v := VIP{Address: address, Director: strings.Join(a.directors, ", ")}
	v.setLocal(here)
	switch {
	case !a.byBGP:
	case !a.routed && v.Served():
		v.State, v.Remark = notServed, "it is not advertised to any router"
	case a.routed && !v.Served():
		v.State = string(directorstatus.VIPHeld) // by the others
	}
	return v
}

func established(r gossip.Router) bool { return r.State == admin.Established }

// moving reports whether a VIP that is not served is between two directors in a handover. The election and the kernel do not change at the
// same instant, and neither do the views of the directors.
func (s *Site) moving(v *VIP) bool {
	i := slices.IndexFunc(s.Cluster.Groups, func(g api.Group) bool { return slices.Contains(g.VIPs, v.Address) })
	if i < 0 {
		return false
	}
	g := &s.Cluster.Groups[i]
	if g.Active != "" {
		return g.Moving && (v.State == string(directorstatus.VIPStandby) || v.State == string(directorstatus.VIPLeaving))
	}
	directors, eligible := 0, false
	for j := range s.Cluster.Members {
		if m := &s.Cluster.Members[j]; m.Role == "director" && m.State != alive && !m.Leaving {
			return false
		} else if m.Role == "director" {
			directors, eligible = directors+1, eligible || m.State == alive && m.Ineligibility(g.Name).Text == ""
		}
	}
	limit := api.MoveTime + timelimit.ForVIPs(len(g.VIPs))
	return directors > 1 && eligible && !g.VacantSince.IsZero() && s.Now.Sub(g.VacantSince).Abs() < limit
}

func (s *Site) checkVIPs(r *report, vips []VIP) {
	for i := range vips {
		v := &vips[i]
		if v.Served() {
			continue
		}
		if s.moving(v) {
			r.add(problem.Handover, problem.Details{VIP: v.Address, Text: "VIP " + v.Address + " is moving to another director"})
			continue
		}
		p := problem.Details{VIP: v.Address, Text: "VIP " + v.Address + " is not served", Cause: cmp.Or(v.Remark, v.State), Since: v.Since}
		if v.Director == "none" {
			p.Text, p.Fix = "no director is active for VIP "+v.Address, s.vacancyAdvice()
		}
		r.add(problem.VIPDown, p)
	}
	for _, c := range s.Cluster.Claims {
		if c.Seconds < claimTTL {
			r.add(problem.VIPClaimed, problem.Details{VIP: c.VIP, Text: fmt.Sprintf("%s claims VIP %s", c.By, c.VIP),
				Fix: s.claimAdvice(&c)})
		}
	}
}

// checkRouters evaluates the BGP sessions and the tables of the directors that serve anycast VIPs.
func (s *Site) checkRouters(r *report) {
	var all []*gossip.Routing
	for i := range s.Cluster.Members {
		if x := s.Cluster.Members[i].Routing; x != nil {
			all = append(all, x)
		}
	}
	common := api.CommonTable(all)
	for i := range s.Cluster.Members {
		name, x := s.Cluster.Members[i].Name, s.Cluster.Members[i].Routing
		if x == nil {
			continue
		}
		if x.Error != "" {
			r.add(problem.Routing, problem.Details{Node: name, Text: name + " does not advertise its VIPs", Cause: x.Error})
		}
		if why := x.OwnProblem(); why != "" {
			r.add(problem.Routing, problem.Details{Node: name, Text: "routers prefer other directors to " + name, Cause: why})
		}
		if x.Table != common {
			r.add(problem.Routing, problem.Details{Node: name, Subject: problem.OfTable,
				Text:  "the IPVS table of " + name + " differs from the others",
				Cause: "connections break if routers move them there", Fix: "run drover diff on " + name})
		}
		for _, router := range x.Routers {
			switch {
			case !established(router):
				r.add(problem.RouterDown, problem.Details{Node: name, Text: fmt.Sprintf("%s has no session with router %s", name, router.Address),
					Cause: cmp.Or(router.Why, router.State), Since: router.Since})
			case router.Unstable:
				r.add(problem.Routing, problem.Details{Node: name,
					Text:  fmt.Sprintf("the session of %s with router %s is unstable", name, router.Address),
					Cause: router.Why})
			}
		}
	}
}
