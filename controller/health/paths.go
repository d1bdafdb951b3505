package health

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// PathStep is the progress of a [PathChange].
type PathStep uint8

// The steps of a change of path.
const (
	PathProbing   PathStep = iota // the old path is in use, and the new one is probed
	PathSwitched                  // the new path is in use, and the old one remains for its connections
	PathAbandoned                 // the new path is in use, and the old one does not work
)

// PathChange is a change of the forwarding method, tunnel or port of a real server. From and To are results of [spec.PathOf].
type PathChange struct {
	From, To ipvs.Destination
	Step     PathStep
	// Failure is why the last probe of the new path has failed; "" if it has not.
	Failure string
	// Followed is set on a standby if the active director reports the change.
	Followed bool
}

// PathChanges has the changes of one service by the key of their new path. A real server has at most one at step [PathProbing].
type PathChanges map[ipvs.DestKey][]PathChange

// InUse returns the path on which a configured real server gets new connections.
func (p PathChanges) InUse(d *ipvs.Destination) ipvs.Destination {
	for _, c := range p[d.DestKey] {
		if c.Step == PathProbing {
			return c.From
		}
	}
	return spec.PathOf(d)
}

// All returns the changes in an unspecified order.
func (p PathChanges) All() iter.Seq[PathChange] {
	return func(yield func(PathChange) bool) {
		for _, list := range p {
			for _, c := range list {
				if !yield(c) {
					return
				}
			}
		}
	}
}

// Find returns the change between the same paths as c.
func (p PathChanges) Find(c *PathChange) (PathChange, bool) {
	for _, x := range p[c.To.DestKey] {
		if x.From == c.From && x.To == c.To {
			return x, true
		}
	}
	return PathChange{}, false
}

// SetSpecWithPaths is like [Engine.SetSpec] for a spec in which the paths of real servers change. Until a change is past [PathProbing], the
// checks use its old path. The view reports the step that each change can take. The arguments must not be modified later.
func (e *Engine) SetSpecWithPaths(s *spec.Spec, changes map[ipvs.Key]PathChanges) {
	e.mu.Lock()
	e.spec, e.nextPaths = s, changes
	e.mu.Unlock()
	e.signal()
}

// pathTrial is a change of path with the probes that decide on its next step. Only an active director has probes.
type pathTrial struct {
	PathChange
	server   int // index in the service
	began    time.Time
	probed   bool      // from and to are valid
	from, to []*target // to is empty after the switch
}

// checkPath returns where a check of a real server is sent. The holder of another group would balance a probe of the VIP like a client if
// the server is on its host, and count the handshake as an active connection.
func (e *Engine) checkPath(service ipvs.Key, c *spec.Check, d *ipvs.Destination) spec.CheckPath {
	delegated := e.leads && !e.decides(service)
	if !e.path || delegated || d.Forward == ipvs.Masq { // the latter do not have the VIP
		return spec.PathRIP
	}
	return c.Path
}

// newPathTrials returns the trials for the changes of s. before is the previous state of the service, and may be nil.
func (e *Engine) newPathTrials(s *spec.Service, before *service, now time.Time) (out []pathTrial) {
	changes := e.paths[s.Key]
	for j := 0; j < len(s.RealServers) && len(changes) > 0; j++ {
		for _, c := range changes[s.RealServers[j].DestKey] {
			t := pathTrial{PathChange: c, server: j, began: before.pathBegan(&c, now), probed: e.decides(s.Key) && (e.path || e.opts.Marks == 0)}
			switch {
			case !t.probed:
			case c.Step == PathProbing:
				t.from, t.to = e.pathProbes(s, &c.From, now), e.pathProbes(s, &c.To, now)
				for _, x := range t.to {
					x.newPath = x.newPath || !slices.Contains(t.from, x)
				}
			case s.PinsFlows(&c.From, &c.To):
				t.from = e.pathProbes(s, &c.From, now)
			}
			out = append(out, t)
		}
	}
	return out
}

// pathBegan returns when a change was first seen, by default now. svc may be nil.
func (svc *service) pathBegan(c *PathChange, now time.Time) time.Time {
	for i := 0; svc != nil && i < len(svc.paths); i++ {
		if t := &svc.paths[i]; t.From == c.From && t.To == c.To {
			return t.began
		}
	}
	return now
}

// pathProbes returns the targets that must be up for a path to work.
func (e *Engine) pathProbes(s *spec.Service, d *ipvs.Destination, now time.Time) (out []*target) {
	checks, _ := s.PathChecks(d)
	for i := range checks {
		c := e.intern(&checks[i])
		out = append(out, e.target(targetKey{c, s.Place(c, e.checkPath(s.Key, c, d), d), s.ToleratesShortFaults()}, now))
	}
	return out
}

// stepPaths returns the changes of path of a service with the steps that they can take. v has its new verdicts.
func (e *Engine) stepPaths(svc *service, v *Service) (out PathChanges) {
	add := func(c PathChange) {
		if out == nil {
			out = make(PathChanges)
		}
		out[c.To.DestKey] = append(out[c.To.DestKey], c)
	}
	remote := e.others[svc.spec.Key]
	for i := 0; remote != nil && i < len(svc.spec.RealServers) && len(remote.Paths) > 0; i++ {
		d := &svc.spec.RealServers[i].Destination
		for _, c := range remote.Paths[d.DestKey] {
			if c.To == spec.PathOf(d) {
				add(c)
			}
		}
	}
	for i := range svc.paths {
		t := &svc.paths[i]
		if _, followed := out.Find(&t.PathChange); followed {
			continue
		}
		if t.probed {
			t.step(v.Servers[t.To.DestKey], v.Panics, e.opts.Routed)
		} else if t.Step == PathProbing && remote.uses(t.To) {
			t.Step = PathSwitched
		}
		c := t.PathChange
		c.Followed = false
		add(c)
	}
	return out
}

// step advances a trial according to its probes and the verdict for its server. A failure that may be caused by the network of this
// director is not a reason to leave a path, unless the path had failed before the change.
func (t *pathTrial) step(v Verdict, panics bool, routed func(netip.Addr) bool) {
	from, to := worst(t.from), worst(t.to)
	if t.Step == PathProbing && t.To.Forward == ipvs.DirectRoute && routed != nil && routed(t.To.Addr) {
		to.State, to.Reason = Down, "it is behind a router, and direct routing only reaches neighbours"
	}
	doubtful := v.Memory.Spared || (panics || v.Provisional) && from.Since.After(t.began)
	switch {
	case t.Step == PathProbing && to.State == Up && to.Reason == "":
		t.Step, t.Failure = PathSwitched, ""
	case from.State == Down && !doubtful:
		t.Step, t.Failure = PathAbandoned, ""
	case t.Step == PathProbing:
		t.Failure = cmp.Or(to.Reason, t.Failure)
	}
}

// equal reports whether both have the same changes at the same steps.
func (p PathChanges) equal(o PathChanges) bool { return maps.EqualFunc(p, o, slices.Equal) }
