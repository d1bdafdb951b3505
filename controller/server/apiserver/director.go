package apiserver

import (
	"context"
	"time"

	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Operator has the operations that concern a whole director.
type Operator interface {
	AwaitRestart(context.Context) (gossip.RestartTurn, error)
	AwaitSpeakerRestart(context.Context) (gossip.RestartTurn, error)
	ReleaseForRestart(context.Context) error
	PromoteAlone(ctx context.Context, group string, duration time.Duration, by string) (skipped []string, err error)
	Supports(feature speckeys.Key, force bool) error
}

// reaper forgets members of pools.
type reaper interface {
	Forget(server edit.ServerRef, dryRun bool) (name string, pools []string, err error)
}

// Parts are the parts of a director that its API uses.
type Parts struct {
	Operator
	Settings      *clusterconf.Options
	Node          *cluster.Node
	Membership    *director.Membership
	Controller    *controller.Controller
	Standings     *director.Standings
	Planner       *director.Planner
	Specification *director.Specification
	Roles         *director.Roles
	Maintenance   *director.Maintenance
	Voters        *director.Voters
	Reaper        reaper
}

// PartsOf selects the parts of d.
func PartsOf(d *director.Director) Parts {
	return Parts{Operator: d, Settings: d.Settings, Node: d.Node, Membership: d.Membership, Controller: d.Controller, Standings: d.Standings,
		Planner: d.Planner, Specification: d.Specification, Roles: d.Roles, Maintenance: d.Maintenance, Voters: d.Voters, Reaper: d.Reaper}
}
