package controller

import (
	"maps"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// paths has the changes of forwarding method, tunnel or port that are in progress, by service. It is immutable.
//
// A change starts when the path of a real server in the table differs from the specification. The table keeps the old path until the checks
// allow the switch. After the switch, the change remains until the connections on the old path have ended, with To set to the path in use.
//
// The kernel gives a connection its forwarding method when it creates the entry, also from a sync message, but reads the type and port of a
// tunnel from the real server for each packet. So connections move from one tunnel to another with the switch, and a server that leaves its
// tunnel must keep the settings of that tunnel.
type paths map[ipvs.Key]health.PathChanges

// pathInputs is what determines the changes of path of one service.
type pathInputs struct {
	service *spec.Service
	before  health.PathChanges
	checked health.PathChanges // the steps that the checks allow
	probed  bool               // new paths are probed
	// ended reports whether no connection is left on the old path of a change.
	ended func(*health.PathChange) bool
	// tables has the service as last desired, then as last seen in the kernel; either may be nil. The first takes precedence, so that the
	// edit of another program does not count as an old path.
	tables [2]*plan.Service

	// The following fields belong to next.

	oldPorts []ipvs.DestKey // entries that only remain for their connections
	taken    []ipvs.DestKey // results of formerPort
	after    health.PathChanges
	keys     map[ipvs.DestKey]bool // results of listed; nil before its first call
	moved    bool                  // a real server may not be on its configured path
}

// serverLists identifies the inputs that determine whether the real servers of a service without changes are on their configured paths.
type serverLists struct {
	configured listdiff.ID[spec.RealServer]
	tables     [2]listdiff.ID[ipvs.Destination]
	sorry      ipvs.DestKey
}

func (in *pathInputs) lists() serverLists {
	out := serverLists{configured: listdiff.IDOf(in.service.RealServers), sorry: in.service.Health.Sorry.DestKey}
	for i, s := range in.tables {
		if s != nil {
			out.tables[i] = listdiff.IDOf(s.Servers)
		}
	}
	return out
}

// next returns the changes of path in progress; nil if there are none.
func (in *pathInputs) next() health.PathChanges {
	for c := range in.before.All() {
		if c.Step != health.PathProbing && c.From.DestKey != c.To.DestKey {
			in.oldPorts = append(in.oldPorts, c.From.DestKey)
		}
	}
	for i := range in.service.RealServers {
		if to := spec.PathOf(&in.service.RealServers[i].Destination); !in.settled(i, to) {
			in.addServer(to)
		}
	}
	for k, list := range in.before {
		// After a restart, the members of a pool are in the table before their agents report.
		if _, found := in.inUse(k); found && in.service.Pool != "" && !in.listed(k) {
			for _, c := range list {
				in.add(c)
			}
		}
	}
	return in.after
}

// settled reports whether real server i has its configured path to and no changes, if that is evident without a search.
func (in *pathInputs) settled(i int, to ipvs.Destination) bool {
	s := in.tables[0]
	return in.before == nil && in.checked == nil && s != nil && i < len(s.Servers) && spec.PathOf(&s.Servers[i]) == to
}

// addServer adds the changes of a real server with the configured path to.
func (in *pathInputs) addServer(to ipvs.Destination) {
	from, found := in.inUse(to.DestKey)
	if !found {
		from = in.formerPort(to)
	}
	if from == to && in.before == nil && in.checked == nil {
		return
	}
	in.moved = true
	c, now := in.step(health.PathChange{From: from, To: to}), to
	if c.Step == health.PathProbing {
		now = c.From
		in.add(c)
	}
	for _, old := range in.oldPaths(&c, from.DestKey) {
		old.To = now
		if in.keeps(&old) {
			in.add(old)
		}
	}
}

// add adds a change to the result, unless a more recent old path replaces it: the kernel has one entry for each port, and one tunnel for
// each entry.
func (in *pathInputs) add(c health.PathChange) {
	replaces := func(x health.PathChange) bool {
		return x.Step != health.PathProbing && x.From.DestKey == c.From.DestKey && x.From.Forward == c.From.Forward
	}
	if in.after == nil {
		in.after = make(health.PathChanges)
	}
	if list := in.after[c.To.DestKey]; c.Step == health.PathProbing || !slices.ContainsFunc(list, replaces) {
		in.after[c.To.DestKey] = append(list, c)
	}
}

// inUse returns the path of the entry with a key, unless that entry only remains for its connections.
func (in *pathInputs) inUse(k ipvs.DestKey) (ipvs.Destination, bool) {
	if slices.Contains(in.oldPorts, k) {
		return ipvs.Destination{}, false
	}
	for _, s := range in.tables {
		if s == nil {
			continue
		}
		if d := s.Find(k); d != nil {
			return spec.PathOf(d), true
		}
	}
	return ipvs.Destination{}, false
}

// listed reports whether the specification has a real server or sorry server with a key.
func (in *pathInputs) listed(k ipvs.DestKey) bool {
	if in.keys == nil {
		in.keys = map[ipvs.DestKey]bool{in.service.Health.Sorry.DestKey: true}
		for i := range in.service.RealServers {
			in.keys[in.service.RealServers[i].DestKey] = true
		}
	}
	return in.keys[k]
}

// formerPort returns the path of an entry in use that has the address of to, and is not in the specification; to if there is none.
func (in *pathInputs) formerPort(to ipvs.Destination) ipvs.Destination {
	for _, s := range in.tables {
		if s == nil {
			continue
		}
		first, _ := slices.BinarySearchFunc(s.Servers, ipvs.DestKey{Addr: to.Addr}, func(d ipvs.Destination, k ipvs.DestKey) int {
			return d.DestKey.Compare(k)
		})
		for i := first; i < len(s.Servers) && s.Servers[i].Addr == to.Addr; i++ {
			k := s.Servers[i].DestKey
			if in.listed(k) || slices.Contains(in.taken, k) {
				continue
			}
			if from, ok := in.inUse(k); ok {
				in.taken = append(in.taken, k)
				return from
			}
		}
	}
	return to
}

// step returns c, from the path in use to the configured one, at the step that it takes now. A standby follows the active director.
func (in *pathInputs) step(c health.PathChange) health.PathChange {
	for _, x := range in.checked[c.To.DestKey] {
		if x.Followed && x.Step == health.PathProbing && x.To == c.To {
			return x
		}
	}
	if x, ok := in.checked.Find(&c); ok && c.From != c.To {
		return x
	}
	if c.From == c.To || !in.probed {
		c.Step = health.PathSwitched
	}
	return c
}

// oldPaths returns the paths of a real server that may still have connections, the most recent first. c is the result of step, and was the
// key of the server's entry before it.
func (in *pathInputs) oldPaths(c *health.PathChange, was ipvs.DestKey) (out []health.PathChange) {
	if c.Step != health.PathProbing && c.From != c.To {
		out = append(out, *c)
	}
	for _, x := range in.checked[c.To.DestKey] {
		if x.Followed && x.Step != health.PathProbing && x.To == c.To {
			out = append(out, x)
		}
	}
	for _, x := range in.before[was] {
		if x.Step == health.PathProbing {
			continue
		}
		if y, ok := in.checked.Find(&x); ok {
			x.Step = max(x.Step, y.Step)
		}
		x.Followed = false
		out = append(out, x)
	}
	return out
}

// keeps reports whether an old path must remain for its connections.
func (in *pathInputs) keeps(c *health.PathChange) bool {
	switch {
	case !c.Followed && in.ended(c):
		return false
	case c.From.DestKey == c.To.DestKey:
		return c.From.Forward != c.To.Forward
	case in.listed(c.From.DestKey):
		return !in.listed(c.To.DestKey) // the change is being reverted
	case !in.service.PinsFlows(&c.From, &c.To):
		return true // even if its checks fail: a program may close its port first, and then finish its connections
	}
	_, conclusive := in.service.PathChecks(&c.From)
	return in.probed && conclusive && c.Step != health.PathAbandoned
}

// equal reports whether both have the same changes. Unless all is set, it ignores the fields that only the checks set.
func (p paths) equal(o paths, all bool) bool {
	same := func(a, b health.PathChange) bool {
		return a == b || !all && a.From == b.From && a.To == b.To && a.Step == b.Step
	}
	return maps.EqualFunc(p, o, func(a, b health.PathChanges) bool {
		return maps.EqualFunc(a, b, func(a, b []health.PathChange) bool { return slices.EqualFunc(a, b, same) })
	})
}

// edit returns st with the services that have changes of path replaced by the results of f, which may modify the list of servers.
func (p paths) edit(st plan.State, f func(*plan.Service, health.PathChanges)) plan.State {
	if len(p) == 0 {
		return st
	}
	out := slices.Clone(st.Services)
	for i := range out {
		if changes := p[out[i].Key]; changes != nil {
			out[i].Servers = slices.Clone(out[i].Servers)
			f(&out[i], changes)
		}
	}
	return plan.NewState(out)
}

// asConfigured returns the kernel's table with the servers that still use their former ports under their configured keys.
func (p paths) asConfigured(have plan.State) plan.State {
	return p.edit(have, func(s *plan.Service, changes health.PathChanges) {
		var renamed []ipvs.Destination
		for c := range changes.All() {
			if d := s.Find(c.From.DestKey); d != nil && c.Step == health.PathProbing {
				renamed = append(renamed, *d)
				renamed[len(renamed)-1].DestKey = c.To.DestKey
			}
		}
		s.Servers = append(renamed, s.Servers...) // the first entry with a key counts
	})
}

// apply returns the desired table with the paths in use, and with what the connections on old paths need.
func (p paths) apply(want plan.State, released func(ipvs.Key, ipvs.DestKey) bool) plan.State {
	return p.edit(want, func(s *plan.Service, changes health.PathChanges) {
		for i := range s.Servers {
			d := &s.Servers[i]
			path := changes.InUse(d)
			path.Weight, path.Upper, path.Lower = d.Weight, d.Upper, d.Lower
			for _, c := range changes[path.DestKey] {
				if c.Step != health.PathProbing && c.From.DestKey == path.DestKey && c.From.Forward == ipvs.Tunnel {
					path.TunnelType, path.TunnelPort, path.TunnelFlags = c.From.TunnelType, c.From.TunnelPort, c.From.TunnelFlags
				}
			}
			*d = path
		}
		for c := range changes.All() {
			if c.Step == health.PathProbing || c.From.DestKey == c.To.DestKey || released(s.Key, c.To.DestKey) {
				continue
			}
			s.Servers = append(s.Servers, c.From)
			if s.Scheduler == "sh" || s.Scheduler == "mh" {
				s.Flags |= ipvs.Sched1 // otherwise they drop the clients that they assign to an entry with weight 0
			}
		}
	})
}

// withOldPaths returns f with the old paths as additional real servers, and with the checks of paths, for their kernel settings.
func (p paths) withOldPaths(f *spec.File) *spec.File {
	if len(p) == 0 {
		return f
	}
	out := *f
	out.Spec.Services = slices.Clone(f.Spec.Services)
	for i := range out.Spec.Services {
		s := &out.Spec.Services[i]
		s.RealServers = slices.Clip(s.RealServers)
		for c := range p[s.Key].All() {
			s.RealServers = append(s.RealServers, spec.RealServer{Destination: c.From})
			if c.Step == health.PathProbing {
				s.Checks, _ = s.PathChecks(&c.From)
				s.Checks, _ = s.PathChecks(&c.To)
			}
		}
	}
	return &out
}

// stepPaths advances the changes of path, given the table in the kernel. It reports whether the checks and kernel settings must follow.
func (t *table) stepPaths(have plan.State) (changed bool) {
	if t.file.Unknown || !t.read && len(have.Services) == 0 { // nothing is known that could end the changes of a predecessor
		return false
	}
	view, next := t.opts.Health.View(), make(paths)
	const shortList = 16                  // real servers that are compared faster than the result is stored
	settled := make(map[serverLists]bool) // services of a source share their lists
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		in := pathInputs{service: s, before: t.paths[s.Key], probed: s.Checked()}
		in.ended = func(c *health.PathChange) bool { return t.oldPaths.ended(s.Key, c) }
		if v := view[s.Key]; v != nil {
			in.checked = v.Paths
		}
		if t.read {
			in.tables[0] = t.want.Find(s.Key)
		}
		in.tables[1] = have.Find(s.Key)
		lists, long := in.lists(), len(s.RealServers) > shortList
		if long && settled[lists] && in.before == nil && in.checked == nil {
			continue
		}
		if changes := in.next(); changes != nil {
			next[s.Key] = changes
		}
		if long {
			settled[lists] = !in.moved
		}
	}
	changed = !next.equal(t.paths, false)
	if !next.equal(t.paths, true) {
		t.logPaths(next)
		t.paths = next
	}
	t.oldPaths.unsaved = t.oldPaths.unsaved || changed
	t.oldPaths.follow(t.paths)
	return changed
}

// sharePaths passes the specification with its changes of path to the checks and the kernel settings.
func (t *table) sharePaths() {
	t.opts.Health.SetSpecWithPaths(checkedSpec(t.file), t.paths)
	if t.needSettings != nil {
		t.needSettings(t.paths.withOldPaths(t.file))
	}
}

// withOldPorts returns a listing in which the entry of each real server includes the connections on its former ports, for drains.
func (p paths) withOldPorts(entries []ipvs.ServiceEntry) []ipvs.ServiceEntry {
	if len(p) == 0 {
		return entries
	}
	out := slices.Clone(entries)
	for i := range out {
		changes := p[out[i].Key]
		if changes == nil {
			continue
		}
		list := slices.Clone(out[i].Destinations)
		find := func(k ipvs.DestKey) int {
			return slices.IndexFunc(list, func(d ipvs.DestinationEntry) bool { return d.DestKey == k })
		}
		for c := range changes.All() {
			from, to := find(c.From.DestKey), find(c.To.DestKey)
			if c.Step != health.PathProbing && from >= 0 && to >= 0 && from != to {
				list[to].Counts.Active += list[from].Counts.Active
				list[to].Counts.Inactive += list[from].Counts.Inactive
				list[to].Counts.Persistent += list[from].Counts.Persistent
			}
		}
		for c := range changes.All() {
			if from := find(c.From.DestKey); from >= 0 && (c.Step == health.PathProbing || find(c.To.DestKey) < 0) {
				list = append(list, list[from]) // the last entry with a key counts
				list[len(list)-1].DestKey = c.To.DestKey
			}
		}
		out[i].Destinations = list
	}
	return out
}
