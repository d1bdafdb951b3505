package controller

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// drainInterval is how often the connections of draining real servers are counted.
	drainInterval = 500 * time.Millisecond
	// drainIntervalLarge replaces drainInterval for a table with at least largeTable real servers.
	drainIntervalLarge = 5 * time.Second
)

// drains tracks the real servers that are being drained. Package drain decides on each step.
type drains struct {
	requested map[owned.Server]bool // real servers that the file drains
	spec      *spec.Spec            // of the file; nil before the first
	started   map[owned.Server]bool // real servers in requested that were serving in the previous file
	records   map[owned.Server]drain.Record
	verdicts  map[owned.Server]drain.Verdict
	listed    map[owned.Server]listedServer // real servers in requested, as last listed
	unsaved   bool                          // records differ from the state file
	timer     *time.Timer                   // for the next step
	census    conntable.Census              // of the sockets of the real servers; other goroutines use it too
	probes    probeSearch
}

// listedServer is a real server as listed by the kernel.
type listedServer struct {
	weight uint32
	counts drain.Counts
}

// observe records the connections of the draining real servers.
func (d *drains) observe(entries []ipvs.ServiceEntry) {
	d.listed = nil
	if len(d.requested) == 0 {
		return
	}
	for i := range entries {
		for j := range entries[i].Destinations {
			e := &entries[i].Destinations[j]
			k := owned.Server{Service: entries[i].Key, Server: e.DestKey}
			if !d.requested[k] {
				continue
			}
			if d.listed == nil {
				d.listed = make(map[owned.Server]listedServer)
			}
			d.listed[k] = listedServer{weight: e.Weight, counts: drain.Counts{Active: uint64(e.Counts.Active), Inactive: uint64(e.Counts.Inactive), Persistent: uint64(e.Counts.Persistent)}}
		}
	}
}

// setSpec records which real servers a specification drains.
func (d *drains) setSpec(s *spec.Spec) {
	before, requested, started := d.spec, d.requested, d.started
	d.spec, d.requested, d.started = s, make(map[owned.Server]bool), make(map[owned.Server]bool)
	for i := range s.Services {
		for j := range s.Services[i].RealServers {
			r := &s.Services[i].RealServers[j]
			if !drain.Requested(r).On {
				continue
			}
			k := owned.Server{Service: s.Services[i].Key, Server: r.DestKey}
			d.requested[k] = true
			if started[k] {
				d.started[k] = true
			}
		}
	}
	if before == nil || len(d.requested) == 0 {
		return
	}
	for i := range before.Services {
		for j := range before.Services[i].RealServers {
			k := owned.Server{Service: before.Services[i].Key, Server: before.Services[i].RealServers[j].DestKey}
			if d.requested[k] && !requested[k] {
				d.started[k] = true
			}
		}
	}
}

// released reports whether a real server has been drained and must be removed from the table.
func (d *drains) released(service ipvs.Key, server ipvs.DestKey) bool {
	k := owned.Server{Service: service, Server: server}
	return len(d.requested) > 0 && d.requested[k] && d.verdicts[k].Remove
}

// ages returns how long drains have lasted according to the active director, by the times at which they were requested; nil if unknown.
func (t *table) ages() map[int64]time.Duration {
	if t.opts.DrainAges == nil || len(t.drains.requested) == 0 {
		return nil
	}
	return t.opts.DrainAges()
}

// stepDrains advances all drains, based on the last listing.
func (t *table) stepDrains(now time.Time) {
	d := &t.drains
	if len(d.requested) == 0 && len(d.records) == 0 {
		return
	}
	records := make(map[owned.Server]drain.Record)
	verdicts := make(map[owned.Server]drain.Verdict)
	var next time.Time
	wake := func(t time.Time) {
		if next.IsZero() || t.Before(next) {
			next = t
		}
	}
	interval := drainInterval
	if t.want.Servers() >= largeTable {
		interval = drainIntervalLarge
	}
	groups, ages, roles := groupsByAddress(t.file), t.ages(), t.vips.roleSet()
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		for j := range s.RealServers {
			r := &s.RealServers[j]
			k := owned.Server{Service: s.Key, Server: r.DestKey}
			requested := drain.Requested(r)
			before, was := d.records[k]
			if !requested.On && !was {
				continue
			}
			if !was {
				t.reader.Hurry()
			}
			counts := roles.counts(s, groups)
			connections, confirmed := t.countDraining(s, r, counts, now)
			age := ages[requested.Since.Unix()]
			if counts { // the other directors learn the age from this one
				age = 0
			}
			_, listed := d.listed[k]
			rec, v := drain.Step(before, drain.Input{Wish: requested, Counts: connections, Now: now, Age: age, New: d.started[k],
				Unconfirmed: !confirmed, UDP: s.Transport() == ipvs.UDP, Reschedules: t.file.Director.Sysctls, Listed: listed,
				Templates: s.Flags&ipvs.Persistent != 0 && keepsTemplates(&t.file.Director), Whole: s.Transport() != ipvs.TCP})
			t.reportDrain(s, r, before, d.verdicts[k], v, roles.countsSince(s, groups), now)
			if v.State == drain.Serving {
				continue
			}
			records[k], verdicts[k] = rec, v
			if v.State == drain.Draining {
				wake(now.Add(interval))
				if v.Until.After(now) {
					wake(v.Until)
				}
				if v.Settles.After(now) { // an unconfirmed drain outlasts it
					wake(v.Settles)
				}
			}
		}
	}
	if d.census.Ask(now, t.opts.Witnesses.Ask) {
		wake(now)
	}
	d.unsaved = d.unsaved || !maps.EqualFunc(records, d.records, func(a, b drain.Record) bool {
		a.Quiet, b.Quiet = time.Time{}, time.Time{} // this timer restarts with the process
		return a == b
	})
	d.records, d.verdicts = records, verdicts
	if next.IsZero() {
		d.timer.Stop()
	} else {
		d.timer.Reset(max(next.Sub(now), 0))
	}
}

// countDraining returns the connections of a draining real server. active is set if this director holds the VIP of the service. confirmed
// is false while other nodes may still report more.
func (t *table) countDraining(s *spec.Service, r *spec.RealServer, active bool, now time.Time) (c drain.Counts, confirmed bool) {
	d, k := &t.drains, owned.Server{Service: s.Key, Server: r.DestKey}
	x, listed := d.listed[k]
	if !listed {
		settle := cmp.Or(drain.Requested(r).Settle, spec.DefaultSettle)
		if !t.wants(k) && !d.verdicts[k].Remove && t.downSince(k, now.Add(-settle)) { // no connection can be left
			return drain.Counts{Known: active}, true
		}
		c = d.verdicts[k].Counts // as last seen
		c.Known = false
		return c, true
	}
	c, confirmed = x.counts, true
	c.Known = active && x.weight == 0
	if c.Known && s.Transport() == ipvs.TCP && r.Forward != ipvs.Masq {
		c.Active, confirmed = d.census.Count(s, r.DestKey, c.Active, now)
	}
	return c, confirmed && !t.opts.Witnesses.Recovering()
}

// recordSockets passes chunks of the lists of real servers to the drains. Any goroutine may call it.
func (t *table) recordSockets(lists []conntable.ServerList, timeouts ipvs.Timeouts) {
	if t.drains.census.Record(lists, timeouts) {
		t.countAgain()
	}
}

// countAgain makes the loop read the counts of the real servers. Any goroutine may call it.
func (t *table) countAgain() { t.drains.timer.Reset(0) }

// drainText returns the progress of a drain, and why it waits if a large table delays it.
func (t *table) drainText(k owned.Server, now time.Time) string {
	v := t.drains.verdicts[k]
	text := v.Progress(now)
	switch slow := t.slowReading(t.longestTimeout(&t.file.Spec)); {
	case v.State != drain.Draining || !v.Counts.Known:
	case now.Sub(v.Since) > drainIntervalLarge && t.opts.Witnesses.Recovering():
		text += fmt.Sprintf("; other nodes are still reporting their connections after a takeover, for at most %s",
			t.longestTimeout(&t.file.Spec))
	case slow != "" && v.Counts.Active > 0 && t.drains.listed[k].counts.Active >= v.Counts.Active:
		text += "; " + slow
	}
	return text
}

// keepsTemplates reports whether persistent clients may stay on a draining server.
func keepsTemplates(o *spec.Options) bool { return o.KeepPersistent || !o.Sysctls }

// drainsPersistent reports whether a real server of a persistent service is draining.
func (t *table) drainsPersistent() bool {
	for k, v := range t.drains.verdicts {
		if s := t.want.Find(k.Service); v.State == drain.Draining && s != nil && s.Flags&ipvs.Persistent != 0 {
			return true
		}
	}
	return false
}

// wants reports whether a real server belongs in the table.
func (t *table) wants(k owned.Server) bool {
	s := t.want.Find(k.Service)
	return s != nil && slices.ContainsFunc(s.Servers, func(d ipvs.Destination) bool { return d.DestKey == k.Server })
}

// downSince reports whether the checks of a real server have been failing since the given time or longer.
func (t *table) downSince(k owned.Server, since time.Time) bool {
	s := t.opts.Health.View()[k.Service]
	return s != nil && s.Servers[k.Server].State == health.Down && !s.Servers[k.Server].Since.After(since)
}

// counts reports whether the kernel of this director has all connections of a service, because the director holds its VIP. groups maps VIPs
// to their groups.
func (r roleSet) counts(s *spec.Service, groups map[netip.Addr]string) bool {
	if group, ok := groups[s.VIP()]; ok {
		return r.active(group)
	}
	return r.anyActive() // a service by firewall mark, or one whose address another program manages
}

// countsSince returns when this director started to count the connections of a service; zero if it always has.
func (r roleSet) countsSince(s *spec.Service, groups map[netip.Addr]string) time.Time {
	if x := r[groups[s.VIP()]]; x.Active {
		return x.since
	}
	return time.Time{}
}

// reportDrain reports a drain whose state has changed since the last step. before is its previous record, or zero. counts is when this
// director started to count connections.
func (t *table) reportDrain(s *spec.Service, r *spec.RealServer, before drain.Record, old, v drain.Verdict, counts, now time.Time) {
	report := func(bad bool, format string, args ...any) {
		text := fmt.Sprintf(format, append([]any{s.Name + "/" + r.Name}, args...)...)
		t.opts.Drained(health.Event{Service: s.Name, Server: r.Name, State: v.State.String(), Text: text, Bad: bad})
	}
	if v.State == drain.Serving {
		report(false, "%s is no longer drained, after %s", now.Sub(before.Since).Round(time.Second))
		return
	}
	if before.Since.IsZero() || !before.Since.Equal(v.Since) {
		report(false, "%s is draining (%s)", v.Progress(now))
	}
	if v.State == old.State || before.Done && v.State == drain.Drained {
		return
	}
	// A standby does not count connections, and the director that did has already reported the end.
	waited := old.Counts.Known && (old.Live > 0 || !old.Unconfirmed)
	if t.opts.clustered() && !v.Counts.Known || !waited && v.Since.Before(counts) {
		return
	}
	unexpected := !r.Drain.ByAgent // the deadline of an agent only limits how long its host's shutdown waits
	switch took := now.Sub(v.Since).Round(time.Second); {
	case v.State == drain.Drained && v.Remove:
		report(false, "%s is drained after %s, and is removed from the table", took)
	case v.State == drain.Drained:
		report(false, "%s is drained after %s, and stays in the table with weight 0", took)
	case v.State == drain.Expired && v.Remove:
		report(unexpected, "%s was not drained in time (%s), and is removed from the table, which breaks its connections", v.Progress(now))
	case v.State == drain.Expired:
		report(unexpected, "%s was not drained in time (%s), and stays in the table with weight 0", v.Progress(now))
	}
}

// drainStatus returns the draining real servers in the order of the file.
func (t *table) drainStatus(now time.Time) []directorstatus.DrainStatus {
	out := []directorstatus.DrainStatus{}
	if len(t.drains.verdicts) == 0 {
		return out
	}
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		for j := range s.RealServers {
			r := &s.RealServers[j]
			k := owned.Server{Service: s.Key, Server: r.DestKey}
			v, ok := t.drains.verdicts[k]
			if !ok {
				continue
			}
			out = append(out, directorstatus.DrainStatus{Service: s.Key.String(), Name: s.Name, Server: r.DestKey.String(), ServerName: r.Name,
				State: v.State.String(),
				Since: v.Since, Until: v.Until, Then: drain.Requested(r).Then(), Active: v.Counts.Active, Inactive: v.Counts.Inactive, Persistent: v.Counts.Persistent,
				Text: t.drainText(k, now), Asked: drain.Requested(r).Since, Counted: v.Counts.Known})
		}
	}
	return out
}
