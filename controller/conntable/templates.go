package conntable

import (
	"context"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// templateExpiry is when a template has expired that was given the shortest timeout, a second.
	templateExpiry = 1150 * time.Millisecond
	// maxSwaps limits the templates that wait for that.
	maxSwaps = 16384
)

// templateSwaps replaces persistence templates. A sync message changes the timeout of a template, but never its server, so the wrong one
// must expire first. That fails if the holder refreshes it meanwhile, which the next comparison notices, or if it still controls
// connections; see detach.
type templateSwaps struct {
	right  []Correction
	due    time.Time           // when all have expired
	voided int                 // the first reading that has found templates of a drained server
	wrong  map[netip.Addr]bool // the servers of wrong templates
}

// expire makes a template expire.
func (b *batch) expire(e *Entry, r Route) {
	r.Persistence = time.Second
	b.out = append(b.out, Correction{Synced: e.message(r, b.timeouts, false)})
}

// swap begins to replace the template own with other.
func (b *batch) swap(own, other *Entry, r Route) {
	s := &b.templates
	if s.wrong == nil {
		s.wrong = make(map[netip.Addr]bool)
		// A takeover ends the comparison, and needs the right templates more than ever.
		context.AfterFunc(b.ctx, func() { _ = b.swapTemplates(true) })
	}
	s.right, s.due = append(s.right, Correction{Synced: other.message(r, b.timeouts, false)}), time.Now().Add(templateExpiry)
	s.wrong[own.Destination.Addr()], b.result.Again = true, true
	b.expire(other, r)
}

// swapTemplates sends the right templates once the wrong ones have expired. Without all, it may leave that to a later call.
func (c *Comparison) swapTemplates(all bool) error {
	c.acquire()
	right, due := c.templates.right, c.templates.due
	wait := due.IsZero() || !all && len(right) < maxSwaps && time.Now().Before(due)
	if !wait {
		c.templates.right = nil
	}
	c.release()
	if wait {
		return nil
	}
	if len(right) == 0 {
		wakeup.Sleep(c.ctx, time.Until(due))
		return nil
	}
	time.Sleep(time.Until(due))
	return c.send(c.table(), right)
}

// reviewPersistent prepares a standby for clients that move to another server. The holder schedules those of a drained server anew, and its
// messages about them only take effect here once their templates are gone. It reports whether it has changed the entry.
func (b *batch) reviewPersistent(e *Entry, r Route) bool {
	switch {
	case r.Persistence == 0 || b.Holds(r.VIP):
		return false
	case e.template() && r.Drained:
		if e.Expires > time.Second {
			b.expire(e, r)
		}
		// A client that moves within that second revives its template, so one more list must follow.
		if s := &b.templates; s.voided == 0 || s.voided == b.readings {
			s.voided, s.due, b.result.Again = b.readings, time.Now().Add(templateExpiry), true
		}
	case !e.template() && e.scheduled && (r.Drained || b.templates.wrong[e.Destination.Addr()]):
		b.detach(e, r)
		b.result.Again = true
	default:
		return false
	}
	return true
}

// detach recreates a connection that this kernel has scheduled in its time as the holder. It keeps its template from expiring, unlike one
// from a sync message. Only another destination makes the kernel replace an entry, so that takes a detour over another port.
func (b *batch) detach(e *Entry, r Route) {
	same := e.message(r, b.timeouts, false)
	detour := same
	detour.Destination = netip.AddrPortFrom(e.Destination.Addr(), e.Destination.Port()^1)
	b.out = append(b.out, replacing(detour), replacing(same), Correction{Synced: same})
}
