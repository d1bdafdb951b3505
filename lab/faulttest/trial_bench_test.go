//go:build kernel && bench

package faulttest

import (
	"fmt"
	"time"
)

const (
	clientsPerSecond = 20
	// maxRecovery limits the measurement after the end of the faults.
	maxRecovery = 25 * time.Second
)

// trial is one event on a new site with clients.
type trial struct {
	*site
	crowd  *crowd
	began  time.Duration
	before impact // the counters at that time
}

// impact is the result of a trial.
type impact struct {
	damage
	twoHolders   time.Duration
	moves, hooks int
	elsewhere    int // clients of the backup site
}

func (e impact) String() string {
	return fmt.Sprintf("outage %.1f s, %d of %d clients failed, %d at the backup site, %d moves, %d hooks, %d broken, two holders for %.1f s",
		e.outage.Seconds(), e.failed, e.clients, e.elsewhere, e.moves, e.hooks, e.broken, e.twoHolders.Seconds())
}

// beginTrial starts the clients, and waits until they are served.
func (s *site) beginTrial(seed uint64) *trial {
	var targets []target
	if isAnycast(s.kind) {
		targets = []target{{vip: anycastVIP, port: crowdPort}}
	}
	r := &trial{site: s, crowd: s.startCrowd(seed, clientsPerSecond, targets...)}
	time.Sleep(3*time.Second + time.Duration(seed%1000)*time.Millisecond) // any phase of adverts and checks
	s.await("the clients", r.crowd.checkServed)
	s.await("all real servers", s.checkServers)
	r.began, r.before = s.log.now(), impact{moves: s.watches[vip].state().moves, hooks: s.hookRuns(), elsewhere: s.backupClients()}
	return r
}

// inject returns when the event has lasted for its time.
func (r *trial) inject(e event) {
	r.log.logf("fault", "%s begins; %s is active", e.name, r.active)
	e.inject(r.site)
	time.Sleep(e.length())
}

// repair ends the event, except that hosts stay off, and waits until clients are served.
func (r *trial) repair() {
	r.log.logf("fault", "the event ends")
	r.undo()
	r.startDaemons(r.members...)
	r.awaitRecovery()
}

// awaitRecovery waits until no client has failed for 2 s.
func (r *trial) awaitRecovery() {
	time.Sleep(2 * time.Second)
	if err := r.poll(maxRecovery, r.crowd.checkServed); err != nil && r.keepalived == "" {
		r.t.Errorf("the site has not recovered: %v", err)
	}
}

// finish stops the clients.
func (r *trial) finish() impact {
	r.crowd.stop()
	return r.measure()
}

// measure returns the impact so far.
func (r *trial) measure() impact {
	seen := r.watches[vip].state()
	e := impact{damage: r.crowd.damageSince(r.began), moves: seen.moves - r.before.moves, hooks: r.hookRuns() - r.before.hooks,
		elsewhere: r.backupClients() - r.before.elsewhere}
	for _, split := range seen.splits {
		e.twoHolders += max(0, split.end-max(split.begin, r.began))
	}
	return e
}
