package controller

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// oldPathInterval is the minimum interval at which the connections on old paths are listed.
	oldPathInterval = 2 * time.Second
	// oldPathPause is the minimum pause after a listing as a multiple of its duration, during which the table cannot be changed.
	oldPathPause = 50
	// oldPathTimeout limits one listing.
	oldPathTimeout = 5 * time.Second
)

// oldPathKey identifies the old path of a real server.
type oldPathKey struct {
	service ipvs.Key
	path    ipvs.Destination
}

// flow identifies a connection.
type flow struct {
	protocol        ipvs.Protocol
	client, virtual netip.AddrPort
}

// oldPath has the connections that may use an old path. The kernel does not list the forwarding method of a connection, so these are all
// that the server had at the first listing after the switch.
type oldPath struct {
	expiry map[flow]time.Time // of their entries; nil before the first listing
	open   int                // connections that are not closed, or still carry packets
	used   time.Time          // when open was last above 0
	ended  bool
}

// oldPaths follows the connections on the paths that real servers have left.
type oldPaths struct {
	all     map[oldPathKey]*oldPath
	timer   *time.Timer // for the next listing
	unsaved bool        // the changes of path differ from the state file
}

// follow sets the paths to follow.
func (o *oldPaths) follow(p paths) {
	before := o.all
	o.all = nil
	for service, changes := range p {
		for c := range changes.All() {
			if c.Step == health.PathProbing {
				continue
			}
			if o.all == nil {
				o.all = make(map[oldPathKey]*oldPath)
			}
			k := oldPathKey{service, c.From}
			o.all[k] = cmp.Or(before[k], &oldPath{})
		}
	}
	if len(before) == 0 && len(o.all) > 0 {
		o.timer.Reset(oldPathInterval)
	}
}

// ended reports whether no connection is left on the old path of a change.
func (o *oldPaths) ended(service ipvs.Key, c *health.PathChange) bool {
	p := o.all[oldPathKey{service, c.From}]
	return p != nil && p.ended
}

// observe processes the connections of the real server from a listing at now. If own is set, the path has its own entry, so
// that all of them use it. As in a drain, entries that clients have closed count until they have been silent for a while.
func (p *oldPath) observe(list []ipvs.Connection, s *spec.Service, own bool, now time.Time) {
	before := p.expiry
	p.expiry, p.open = make(map[flow]time.Time), 0
	for i := range list {
		c := &list[i]
		k := flow{c.Protocol, c.Client, c.Virtual}
		last, known := before[k]
		if !known && before != nil && !own {
			continue
		}
		p.expiry[k] = now.Add(c.Expires)
		// A failover extends the handshakes of failed probes, in case they are idle connections. Agents would have reported those.
		failedProbe := c.State == "SYN_RECV" && s.Pool != ""
		// A packet restarts the timer; the list has whole seconds.
		if isOpen(c) && !failedProbe || known && p.expiry[k].Sub(last) > oldPathInterval {
			p.open++
		}
	}
	if p.open > 0 || before == nil {
		p.used = now
	}
	p.ended = len(p.expiry) == 0 || now.Sub(p.used) >= cmp.Or(s.Drain.Settle, spec.DefaultSettle)
}

// isOpen reports whether the state of a connection shows that its client is using it. Probes leave unfinished handshakes behind; an entry
// that was recovered from a real server can have the same state, but with a longer timeout.
func isOpen(c *ipvs.Connection) bool {
	return c.Protocol == ipvs.UDP || c.State == "ESTABLISHED" || c.State == "SYN_RECV" && c.Expires > time.Minute
}

// usesPath reports whether a connection belongs to a service, and to the port of one of its real servers.
func usesPath(c *ipvs.Connection, s *spec.Service, port uint16) bool {
	switch {
	case c.Client.Port() == 0: // a persistence template
		return false
	case port != 0 && c.Destination.Port() != port && s.FWMark == 0:
		return false
	case s.VIP().IsValid() && (c.Virtual.Addr() != s.VIP() || c.Protocol != s.Transport()):
		return false
	}
	return s.Port == 0 || c.Virtual.Port() == s.Port
}

// oldPathsDue returns the channel that receives a value when [table.countOldPaths] is due.
func (t *table) oldPathsDue() <-chan time.Time { return t.oldPaths.timer.C }

// countOldPaths lists the connections on old paths, and reports whether a path has none left. If the list is too long or cannot be read,
// the paths remain.
func (t *table) countOldPaths(ctx context.Context) (ended bool) {
	if len(t.oldPaths.all) == 0 {
		return false
	}
	began := time.Now()
	defer func() { t.oldPaths.timer.Reset(max(oldPathInterval, oldPathPause*time.Since(began))) }()
	if t.err != nil || t.connectionCount() > handover.SendMost {
		return false
	}
	byServer := make(map[netip.Addr][]ipvs.Connection)
	for k := range t.oldPaths.all {
		byServer[k.path.Addr] = nil
	}
	ctx, cancel := context.WithTimeout(ctx, oldPathTimeout)
	defer cancel()
	err := t.opts.Kernel.Connections(ctx, func(c ipvs.Connection) error {
		if list, ok := byServer[c.Destination.Addr()]; ok {
			byServer[c.Destination.Addr()] = append(list, c)
		}
		return nil
	})
	if err != nil {
		t.log.Debug("failed to list the connections on old paths", "error", err)
		return false
	}
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		if t.paths[s.Key] == nil || slices.ContainsFunc(t.pending.Ops, func(o plan.Op) bool { return o.Service.Key == s.Key }) {
			continue // the kernel may not have switched
		}
		for c := range t.paths[s.Key].All() {
			p := t.oldPaths.all[oldPathKey{s.Key, c.From}]
			if c.Step == health.PathProbing || p == nil {
				continue
			}
			list := slices.DeleteFunc(slices.Clone(byServer[c.From.Addr]), func(x ipvs.Connection) bool { return !usesPath(&x, s, c.From.Port) })
			p.observe(list, s, c.From.DestKey != c.To.DestKey, began)
			ended = ended || p.ended && !c.Followed
		}
	}
	return ended
}
