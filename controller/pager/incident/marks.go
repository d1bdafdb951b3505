package incident

import (
	"context"
	"time"

	"github.com/drover-lb/drover/internal/notify"
)

// mark is the Mark of an event that a pager has queued. It names the pager, so that the sinks can report to it without holding it.
type mark struct {
	incident
	pager  *Pager
	stored <-chan struct{} // for a beginning: closed once the file has it, or the write has failed; otherwise nil
}

// markingSinks adds a pager to the Mark of its events, which is only an incident for its desk.
type markingSinks struct {
	Sinks
	pager *Pager
}

func (s markingSinks) SendIncident(sink string, e notify.Event) {
	in, _ := e.Mark.(incident)
	m := mark{incident: in, pager: s.pager}
	if in.IsOpen() {
		m.stored = s.pager.store.requestWrite()
	}
	e.Mark = m
	s.Sinks.SendIncident(sink, e)
}

func (s markingSinks) RetainIncidents(sink string, keep func(*notify.Event) bool) {
	s.Sinks.RetainIncidents(sink, func(e *notify.Event) bool {
		sent, _ := e.Mark.(mark)
		plain := *e
		plain.Mark = sent.incident
		return keep(&plain)
	})
}

// AwaitStored returns once the file shows that the beginning in an event may arrive, so that its end is sent even after a kill. A stalled
// disk delays it by at most maxStoreWait. It ignores other events.
func AwaitStored(ctx context.Context, e *notify.Event) {
	if sent, _ := e.Mark.(mark); sent.stored != nil {
		select {
		case <-sent.stored:
		case <-time.After(time.Until(e.Time.Add(maxStoreWait))):
		case <-ctx.Done():
		}
	}
}

// Finished records the outcome of the last attempt of a queue for an event. It ignores events that no pager has sent.
func Finished(sink string, e *notify.Event, o notify.Outcome) {
	if sent, ok := e.Mark.(mark); ok {
		sent.pager.update(func(d *desk) { d.courier.finished(sink, sent.incident, o, time.Now()) })
	}
}

// Doubtful returns when the incident of an event began, if its director may have been cut off from one that served; otherwise zero.
func Doubtful(e *notify.Event) time.Time {
	if sent, ok := e.Mark.(mark); ok && sent.Tentative {
		return sent.Opened
	}
	return time.Time{}
}

// Retract forgets the incident of an event for which [Doubtful] has turned out to be right. It reports false if a sink may have received
// that incident, and so needs its end.
func Retract(e *notify.Event) (retracted bool) {
	sent, ok := e.Mark.(mark)
	if !ok {
		return false
	}
	sent.pager.update(func(d *desk) {
		in := d.ledger.incidents[e.Key]
		same := in != nil && in.Opened.Equal(Doubtful(e))
		if same && (in.Tentative || reportsVacancy(in)) {
			d.ledger.retract(in, time.Now())
		}
		retracted = !same || d.ledger.incidents[e.Key] == nil || e.State != notify.Resolved
	})
	return retracted
}
