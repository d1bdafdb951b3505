package director

import (
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director/internal/connrecovery"
	"github.com/drover-lb/drover/controller/director/internal/split"
)

// leaseJump is the growth of a lease above which the lifetime of its VIPs must follow before their next regular renewal.
const leaseJump = 1500 * time.Millisecond

// electionObserver passes the decisions of the election to the parts that apply them. It implements [lease.Observer].
type electionObserver struct {
	roles      *Roles
	recall     *connrecovery.Recall
	splits     *split.Tracker
	controller *controller.Controller
	events     *electionEvents
	ends       map[string]time.Duration // of the leases, by group
}

// Role records a role.
func (o *electionObserver) Role(r election.RoleChange) {
	o.recall.SetRole(r.Group, r.Role == election.Active, r.Epoch) // first, so that no drain ends with the counts of a standby
	o.splits.SetRole(r)
	o.roles.groups[r.Group].set(r)
}

// Extended extends the fence, and also renews the VIPs if the end of their lease moves by more than leaseJump. They would otherwise expire
// during a stall, while the lease keeps all other directors from taking over.
func (o *electionObserver) Extended(group string, until time.Duration) {
	o.roles.extend(group, until)
	if last := o.ends[group]; last > lease.Now() && until-last > leaseJump {
		o.controller.RenewVIPs()
	}
	o.ends[group] = until
}

// Event handles an event in another goroutine, because the log may block.
func (o *electionObserver) Event(e election.Event) { go o.events.handle(e) }

// Late handles a stall in another goroutine.
func (o *electionObserver) Late(by time.Duration) { go o.events.stalled(by) }
