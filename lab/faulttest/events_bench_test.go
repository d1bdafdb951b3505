//go:build kernel && bench

package faulttest

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// faultLength exceeds the times after which VRRP fails over, and a VIP expires.
const faultLength = 6 * time.Second

// The limits of outages.
const (
	briefOutage  = 2 * time.Second         // a failover with the default lease, or the detection of a failed server
	slowFailover = 4500 * time.Millisecond // with the lease of a floating address, or of two directors without a witness
	wholeEvent   = faultLength + slowFailover
)

// event is a row of TestEvents, and of the comparison with keepalived. Its faults last for its length after inject has returned, and
// stopped daemons start then.
type event struct {
	name, site string
	inject     func(*site)
	prepare    func(*site) // see newSite
	brief      bool        // it is over when inject returns
	overlaps   bool        // it can be combined with others on the dedicated site

	outage     time.Duration // the longest that TestEvents accepts; 0: briefOutage
	breaks     bool          // connections may break, because their server fails
	usesBackup bool          // clients may go to the backup site
	reports    string        // the code of a problem that the verdict must have

	withoutPeer bool // keepalived has no such event
	// allowed is how much longer than with keepalived the outage may be; 0: a second.
	allowed time.Duration
	// needsMajority means that only "without_majority: keep" is judged: the default provably pays with an outage for having one holder.
	needsMajority bool
	// routine means that Drover may neither move the VIP nor run hooks, and may break no more connections than keepalived.
	routine bool
}

func (e event) String() string { return e.name + "@" + e.site }

// selected reports whether -rows and -kernel select the event.
func (e event) selected(t *testing.T) bool {
	matches, err := regexp.MatchString(*rows, e.String())
	if err != nil {
		t.Fatalf("-rows: %v", err)
	}
	return matches && (*kernel == "" || *kernel == e.kernel())
}

func (e event) length() time.Duration {
	switch {
	case e.brief:
		return 0
	case *length > 0:
		return *length
	case isAnycast(e.site): // most of these faults only affect a share of the clients
		return 2 * faultLength
	}
	return faultLength
}

// kernel returns where the event runs. Floating addresses need no IPVS, but block devices and swap would concern the whole machine.
func (e event) kernel() string {
	if floats(e.site) && e.prepare == nil {
		return hostKernel
	}
	return labKernel
}

// byDesign is allowed where only a weaker guarantee could avoid the outage.
const byDesign = time.Hour

var siteEvents = append([]event{
	{name: "holder-loses-power", site: quickStart, breaks: true, overlaps: true, inject: func(s *site) { s.losePower(s.active) }},
	{name: "holder-loses-power", site: floating, outage: slowFailover, inject: func(s *site) { s.losePower(s.active) }},
	{name: "holder-cut-off", site: floating, outage: slowFailover, overlaps: true, inject: func(s *site) { s.drop(100, s.active) }},
	{name: "holder-hangs", site: quickStart, overlaps: true, inject: func(s *site) { s.freezeDaemons(s.active) }},
	{name: "holder-killed", site: dedicated, overlaps: true, inject: func(s *site) { s.killDaemons(s.active) }},
	{name: "directors-restart", site: dedicated, outage: slowFailover, overlaps: true, brief: true,
		inject: func(s *site) { s.restartDaemons(s.directors()...) }},
	{name: "directors-killed", site: dedicated, outage: wholeEvent, allowed: byDesign,
		inject: func(s *site) { s.killDaemons(s.directors()...) }},
	{name: "standalone-hangs", site: standalone, inject: func(s *site) { s.freezeDaemons(s.active) }},
	{name: "standalone-killed", site: standalone, inject: func(s *site) { s.killDaemons(s.active) }},
	{name: "last-director-restarts", site: floating, outage: slowFailover, brief: true, inject: func(s *site) {
		s.stallAll(1, 300*time.Millisecond)
		s.stopDaemons(s.standby)
		time.Sleep(2 * time.Second)
		s.restartDaemons(s.active)
		s.awaitHolder(s.active)
	}},
	{name: "failover-after-stalls", site: floating, outage: slowFailover, inject: func(s *site) {
		s.stallAll(2, 2*time.Second)
		s.losePower(s.active)
	}},

	{name: "holder-pauses", site: dedicated, outage: wholeEvent, brief: true, inject: pauseHolder},
	{name: "holder-pauses", site: withHooks, outage: wholeEvent, brief: true, routine: true, inject: pauseHolder},
	{name: "holder-pauses", site: floating, outage: wholeEvent, brief: true, routine: true, inject: pauseHolder},
	{name: "other-voters-pause", site: floating, brief: true, routine: true, inject: func(s *site) { s.pause(s.standby, s.witness) }},
	{name: "all-pause", site: floating, outage: wholeEvent, brief: true, routine: true, inject: pauseAll},

	{name: "holder-loses-power", site: floatingPair, outage: slowFailover, inject: func(s *site) { s.losePower(s.active) }},
	{name: "holder-hangs", site: twoMachines, outage: slowFailover, inject: func(s *site) { s.freezeDaemons(s.active) }},
	{name: "holder-pauses", site: floatingPair, outage: wholeEvent, brief: true, routine: true, inject: pauseHolder},
	{name: "all-pause", site: floatingPair, outage: wholeEvent, brief: true, routine: true, inject: pauseAll},
	{name: "standby-cut-off", site: floatingPair, inject: func(s *site) { s.drop(100, s.standby) }},
	{name: "port-blocked-on-standby", site: floatingPair, routine: true, inject: func(s *site) { s.blockCluster(s.standby) }},

	{name: "other-voters-stop", site: floating, outage: wholeEvent, overlaps: true, needsMajority: true,
		inject: func(s *site) { s.stopDaemons(s.standby, s.witness) }},
	{name: "port-blocked-on-holder", site: dedicated, overlaps: true, inject: func(s *site) { s.blockCluster(s.active) }},
	{name: "port-blocked-on-all", site: dedicated, outage: wholeEvent, overlaps: true, needsMajority: true,
		inject: func(s *site) { s.blockCluster(s.machines...) }},
	{name: "failover-with-witness-behind-vip", site: floating, outage: wholeEvent, allowed: byDesign, inject: func(s *site) {
		s.shell("cd /proc/sys/net/ipv4; echo 1 >ip_forward; for f in conf/*/send_redirects; do echo 0 >$f; done", s.directors()...)
		s.shell(fmt.Sprintf("ip route add %s via %s", s.standby.address, vip), s.witness)
		s.repairs = append(s.repairs, func() { s.shell("ip route flush via "+vip, s.witness) })
		s.losePower(s.active)
	}},
	{name: "switch-pauses", site: floating, overlaps: true, routine: true, brief: true, inject: func(s *site) {
		s.briefly(600*time.Millisecond, func() { s.drop(100, s.machines...) })
	}},
	{name: "switch-fails", site: dedicated, outage: wholeEvent, needsMajority: true, inject: func(s *site) { s.drop(100, s.machines...) }},
	{name: "conntrack-full", site: dedicated, outage: wholeEvent, inject: func(s *site) {
		s.shell("tc qdisc replace dev eth0 clsact; tc filter add dev eth0 ingress pref 99 protocol ip flower action ct commit", s.directors()...)
		time.Sleep(2 * time.Second)
		s.limitTable("netfilter/nf_conntrack_max")
	}},
	{name: "neighbours-full", site: dedicated, overlaps: true, inject: func(s *site) { s.limitTable("ipv4/neigh/default/gc_thresh3") }},
	{name: "clock-steps", site: quickStart, overlaps: true, inject: func(s *site) {
		s.stepClock(time.Hour)
		s.repairs = append(s.repairs, func() { s.stepClock(-time.Hour) })
	}},

	{name: "swapped-out", site: floating, prepare: (*site).addSwap, brief: true, inject: (*site).swapOut},
	{name: "storage-stalls", site: floating, reports: "storage", prepare: (*site).shareStorage, inject: (*site).stallStorage},
	{name: "failover-with-stalled-storage", site: floating, outage: slowFailover, prepare: (*site).shareStorage, inject: func(s *site) {
		s.stallStorage()
		time.Sleep(2 * time.Second)
		s.halt(s.active)
	}},
	{name: "failover-with-full-disks", site: floating, outage: slowFailover, overlaps: true, inject: func(s *site) {
		s.fillDisks()
		s.losePower(s.active)
	}},
	{name: "failover-with-blocked-logs", site: floating, outage: slowFailover, inject: func(s *site) {
		s.blockLogs()
		s.halt(s.active)
	}},
	{name: "failback-to-full-disk", site: floating, outage: slowFailover, inject: func(s *site) { s.failBack(s.active.fillDisk) }},
	{name: "failback-to-read-only-disk", site: floating, outage: slowFailover, inject: func(s *site) {
		s.failBack(func() { s.must(unix.Mount("", s.active.path("disk"), "", unix.MS_REMOUNT|unix.MS_RDONLY, "")) })
		s.repairs = append(s.repairs, func() { s.active.limitDisk(false) })
	}},

	{name: "agents-killed", site: quickStart, overlaps: true, inject: func(s *site) { s.killDaemons(s.servers()...) }},
	{name: "agents-restart-in-turn", site: quickStart, brief: true, inject: func(s *site) {
		for _, h := range s.servers() {
			if s.restartDaemons(h); s.hasAgents() {
				h.awaitReady()
			}
		}
	}},
	{name: "agents-restart-at-once", site: dedicated, outage: slowFailover, brief: true, allowed: 2 * time.Second,
		inject: func(s *site) { s.restartDaemons(s.servers()...) }},
	// Only the agents still know the connections, and a director waits for them for 15 s.
	{name: "directors-restart-without-agents", site: dedicated, breaks: true, outage: slowFailover, inject: restartWithoutAgents},
	{name: "directors-restart-agents-return", site: dedicated, outage: slowFailover, brief: true,
		inject: func(s *site) { s.briefly(5*time.Second, func() { restartWithoutAgents(s) }) }},
	{name: "applications-restart-in-turn", site: dedicated, breaks: true, outage: wholeEvent, brief: true, inject: func(s *site) {
		for i := range 3 * len(s.backends) {
			s.restartApps(s.backends[i%len(s.backends)])
			time.Sleep(2 * time.Second)
		}
	}},
	{name: "applications-restart-at-once", site: dedicated, breaks: true, outage: slowFailover, brief: true,
		inject: func(s *site) { s.restartApps(s.backends...) }},

	{name: "files-differ", site: ownFiles, withoutPeer: true, reports: "directors_differ",
		inject: func(s *site) { s.editFile(s.standby, "port: 80", "port: 8000", reloadDaemons) }},
	{name: "restart-pending", site: dedicated, withoutPeer: true, reports: "restart_pending",
		inject: func(s *site) { s.editFile(s.standby, "cluster:\n", "cluster:\n  priority: 90\n", reloadDaemons) }},
	{name: "file-rejected", site: floating, withoutPeer: true, reports: "configuration_rejected", inject: func(s *site) {
		s.editFile(s.standby, "cluster:\n", "cluster:\n  label: other\n", reloadDaemons)
		time.Sleep(2 * time.Second) // until the director has also seen the file change
		s.apply("# another change\n" + s.specification())
	}},
	{name: "checks-cannot-run", site: ownFiles, withoutPeer: true, reports: "checks_cannot_run", inject: func(s *site) {
		for _, h := range s.directors() {
			s.editFile(h, "checks: tcp", fmt.Sprintf("checks: [{type: tcp, bind: %s}]", s.active.address), reloadDaemons)
		}
	}},
	{name: "sync-blocked", site: ownFiles, withoutPeer: true, reports: "sync_blocked", inject: func(s *site) { s.loseSync(nil) }},
	{name: "vote-ignored", site: floating, withoutPeer: true, reports: "failover_at_risk",
		inject: func(s *site) { s.editFile(s.witness, "groups: [default]", "groups: [other]", s.restartDaemons) }},
	{name: "vote-blocked", site: floating, withoutPeer: true, reports: "failover_at_risk", inject: func(s *site) {
		s.shell(fmt.Sprint("ip route add blackhole ", s.standby.address), s.witness)
		s.repairs = append(s.repairs, func() { s.shell("ip route flush type blackhole", s.witness) })
	}},
	{name: "disks-full", site: floating, withoutPeer: true, reports: "storage", inject: (*site).fillDisks},

	{name: "holder-loses-power", site: routed, inject: func(s *site) { s.losePower(s.active) }},
	{name: "checks-deny-holder", site: routed, inject: func(s *site) { s.denyChecks(s.active) }},
	{name: "checks-deny-successor", site: routed, inject: func(s *site) {
		s.denyChecks(s.standby)
		time.Sleep(faultLength)
		if s.keepalived == "" {
			s.operate(s.active, "promote", s.standby.name)
		}
	}},
	{name: "director-loses-one-server", site: routed, inject: func(s *site) { s.separate(s.standby, s.backends[:1], true, true) }},
	{name: "holder-loses-one-server", site: routed, inject: func(s *site) { s.separate(s.active, s.backends[:1], true, true) }},
	{name: "director-loses-all-servers", site: routed, inject: func(s *site) { s.separate(s.standby, s.backends, true, true) }},
	{name: "servers-reject-director", site: routed, outage: slowFailover, inject: func(s *site) { s.rejectForwarded(s.standby) }},
	{name: "last-server-fails", site: routed, outage: slowFailover, breaks: true, usesBackup: true, inject: func(s *site) {
		s.drainServers(s.backends[0])
		time.Sleep(2 * time.Second)
		s.stopApps(s.backends[1])
	}},
	{name: "all-servers-drained", site: routed, breaks: true, usesBackup: true, inject: func(s *site) { s.drainServers(s.backends...) }},
	{name: "first-switch-fails", site: twoUplinks, inject: func(s *site) { s.failSwitch("eth1") }},
	{name: "holder-restarts", site: routed, brief: true, inject: func(s *site) { s.restartUnits("director", s.active) }},
	{name: "directors-restart", site: routed, brief: true, inject: func(s *site) { s.restartUnits("director", s.directors()...) }},
	{name: "speaker-restarts", site: routed, brief: true, inject: func(s *site) { s.restartUnits("speaker", s.active) }},
	{name: "speakers-restart", site: routed, brief: true, inject: func(s *site) { s.restartUnits("speaker", s.directors()...) }},
}, pageEvents...)

func pauseHolder(s *site) { s.pause(s.active) }
func pauseAll(s *site)    { s.pause(s.machines...) }

func (s *site) fillDisks() {
	for _, h := range s.machines {
		h.fillDisk()
	}
}

// stallAll freezes all daemons a number of times, which lengthens the leases.
func (s *site) stallAll(times int, d time.Duration) {
	for range times {
		s.briefly(d, func() { s.freezeDaemons(s.members...) })
		time.Sleep(time.Second)
	}
}

func (s *site) awaitHolder(h *host) {
	since := s.log.now() + 200*time.Millisecond // for the request in progress
	s.await("the VIP on "+h.name, func(context.Context) error {
		if s.watches[vip].state().at < since || s.holder(vip) != h {
			return fmt.Errorf("%v has it", s.holder(vip))
		}
		return nil
	})
}

// failBack restarts the holder with a broken disk, so that it misses a takeover. Then its successor fails, at the same time
// with every system, however long its stop takes.
func (s *site) failBack(breakDisk func()) {
	end := time.Now().Add(9 * time.Second)
	s.stopDaemons(s.active)
	s.active.awaitExit()
	s.awaitHolder(s.standby)
	breakDisk()
	time.Sleep(time.Second)
	s.startDaemons(s.active)
	time.Sleep(max(3*time.Second, time.Until(end)))
	s.losePower(s.standby)
}

func restartWithoutAgents(s *site) {
	s.blockCluster(s.servers()...)
	s.restartDaemons(s.directors()...)
}
