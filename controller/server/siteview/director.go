package siteview

import (
	"context"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/specfeed"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
)

// Reporter has what a director reports about itself.
type Reporter interface {
	Report(context.Context) director.KernelReport
	Routing(context.Context) *gossip.Routing
	Problems(context.Context) []problem.Problem
	FenceError() error
	ForeignClaims() []director.ForeignClaim
	Withheld() map[netip.Addr]string
}

// roles has the roles of a director.
type roles interface {
	Of(group string) (now election.RoleChange, since time.Time, changed <-chan struct{})
	Active() []string
	GroupOf(group string) string
}

// Parts are the parts of a director that a [Reader] reads.
type Parts struct {
	Reporter
	Settings      *clusterconf.Options
	Node          *cluster.Node
	Election      *lease.Keeper
	Membership    *director.Membership
	Members       *director.Members
	Served        *specfeed.Feed
	Controller    *controller.Controller
	Eligibility   *director.Eligibility
	Standings     *director.Standings
	Planner       *director.Planner
	Specification *director.Specification
	Roles         roles
	// MaintenancePersists reports whether the director is in maintenance after its next start.
	MaintenancePersists func() bool
}

// PartsOf selects the parts of d.
func PartsOf(d *director.Director) Parts {
	return Parts{Reporter: d, Settings: d.Settings, Node: d.Node, Election: d.Election, Membership: d.Membership, Members: d.Members,
		Served: d.Served, Controller: d.Controller, Eligibility: d.Eligibility, Standings: d.Standings, Planner: d.Planner,
		Specification: d.Specification, Roles: d.Roles, MaintenancePersists: d.Maintenance.Persists}
}
