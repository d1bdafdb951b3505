package controller

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/host/flowset"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// oldPathInterval is the minimum interval at which the connections on old paths are listed.
	oldPathInterval = 2 * time.Second
	// oldPathPause is the minimum pause after a listing as a multiple of its duration, up to a minute. The reader has its own rest.
	oldPathPause = 50
	// oldPathTimeout limits one listing.
	oldPathTimeout = 6 * time.Hour
)

// oldPathKey identifies the old path of a real server.
type oldPathKey struct {
	service ipvs.Key
	path    ipvs.Destination
}

// oldPath has the connections that may use an old path. The kernel does not list the forwarding method of a connection, so these are all
// that the server had at the first listing after the switch.
type oldPath struct {
	flows  flowset.Set // nil before the first listing; never modified
	listed time.Time   // start of the last listing
	open   int         // connections that are not closed, or still carry packets
	used   time.Time   // when open was last above 0
	ended  bool
}

// oldPaths follows the connections on the paths that real servers have left.
type oldPaths struct {
	all     map[oldPathKey]*oldPath
	timer   *time.Timer // for the next listing
	reading bool        // a listing is in progress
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

// pathCount is the part of a listing that belongs to an old path.
type pathCount struct {
	before  oldPath
	service *spec.Service
	port    uint16
	own     bool // the path has its own entry, so that all connections use it
	flows   flowset.Set
	open    int
}

// add counts a connection. As in a drain, entries that clients have closed count until they have been silent for a while.
func (c *pathCount) add(e *conntable.Entry) {
	known := c.before.flows.Has(e.Client, e.Virtual)
	if !usesPath(e, c.service, c.port) || !known && c.before.flows != nil && !c.own {
		return
	}
	c.flows.Add(e.Client, e.Virtual)
	// A failover extends the handshakes of failed probes, in case they are idle connections. Agents would have reported those.
	failedProbe := e.State == "SYN_RECV" && c.service.Pool != ""
	if isOpen(e) && !failedProbe || known && e.Last.After(c.before.listed.Add(time.Second)) {
		c.open++
	}
}

// result returns the path after a listing that has begun at a time. An inexact one may have skipped connections.
func (c *pathCount) result(began time.Time, inexact bool) oldPath {
	p := oldPath{flows: c.flows, listed: began, open: c.open, used: c.before.used}
	if p.open > 0 || c.before.flows == nil || inexact && c.before.open > 0 {
		p.used = began
	}
	if inexact {
		p.flows.Merge(c.before.flows)
	}
	p.ended = len(p.flows) == 0 && !inexact || began.Sub(p.used) >= cmp.Or(c.service.Drain.Settle, spec.DefaultSettle)
	return p
}

// isOpen reports whether the state of a connection shows that its client is using it. Probes leave unfinished handshakes behind; an entry
// that was recovered from a real server can have the same state, but with a longer timeout.
func isOpen(c *conntable.Entry) bool {
	return c.Protocol == ipvs.UDP || c.State == "ESTABLISHED" || c.State == "SYN_RECV" && c.Expires > time.Minute
}

// usesPath reports whether a connection belongs to a service, and to the port of one of its real servers.
func usesPath(c *conntable.Entry, s *spec.Service, port uint16) bool {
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

// countOldPaths starts to list the connections on old paths. If they cannot be read, the paths remain.
func (t *table) countOldPaths(ctx context.Context) {
	if len(t.oldPaths.all) == 0 || t.oldPaths.reading {
		return
	}
	if t.opts.Witnesses.Lacks() { // a path would appear unused
		t.oldPaths.timer.Reset(oldPathInterval)
		return
	}
	began, counts, byServer := time.Now(), make(map[*oldPath]*pathCount), make(map[netip.Addr][]*pathCount)
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		if t.err != nil || t.paths[s.Key] == nil || slices.ContainsFunc(t.pending.Ops, func(o plan.Op) bool { return o.Service.Key == s.Key }) {
			continue // the kernel may not have switched
		}
		for c := range t.paths[s.Key].All() {
			if p := t.oldPaths.all[oldPathKey{s.Key, c.From}]; c.Step != health.PathProbing && p != nil {
				counts[p] = &pathCount{before: *p, service: s, port: c.From.Port, own: c.From.DestKey != c.To.DestKey, flows: flowset.Set{}}
				byServer[c.From.Addr] = append(byServer[c.From.Addr], counts[p])
			}
		}
	}
	t.oldPaths.reading = true
	t.readConnections(ctx, oldPathTimeout, func(e *conntable.Entry) {
		for _, c := range byServer[e.Destination.Addr()] {
			c.add(e)
		}
	}, func(inexact bool, err error) (ended bool) {
		t.oldPaths.reading = false
		t.oldPaths.timer.Reset(min(max(oldPathInterval, oldPathPause*time.Since(began)), time.Minute))
		for p, c := range counts {
			if err == nil {
				*p = c.result(began, inexact)
				ended = ended || p.ended && !c.before.ended
			}
		}
		return ended
	})
}

// readConnections calls visit for each connection in another goroutine, and then done in the loop, which reports whether the table must be
// updated.
func (t *table) readConnections(ctx context.Context, timeout time.Duration, visit func(*conntable.Entry),
	done func(inexact bool, err error) bool,
) {
	go func() {
		reading, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		inexact, err := t.reader.Read(reading, false, func(entries []conntable.Entry) error {
			for i := range entries {
				visit(&entries[i])
			}
			return nil
		})
		if err != nil && ctx.Err() == nil {
			t.log.Debug("failed to list the connections", "error", err)
		}
		select {
		case t.readings <- func() bool { return done(inexact, err) }:
		case <-ctx.Done():
		}
	}()
}

// readingsDone returns the channel that receives the functions of readConnections.
func (t *table) readingsDone() <-chan func() bool { return t.readings }
