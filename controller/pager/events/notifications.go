package events

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/phrase"
)

// Spokesman decides which director sends a notification; [director.Spokesman] implements it.
type Spokesman interface {
	// Active returns the groups for which this director is active. It does not block.
	Active() []string
	Speaks(ctx context.Context, service string, when time.Time, active []string) bool
	ServedElsewhere(ctx context.Context, service string, when time.Time) (elsewhere, known bool)
}

// Notifications sends events to the sinks of this director. Every director sees the events of services and real servers; only the one that is
// active for the group of the VIP reports them, so that each event is reported once.
type Notifications struct {
	notifier  *notify.Notifier
	log       *Log
	spokesman Spokesman
	name      string        // of this director
	label     string        // of the cluster; "" for a standalone director
	start     int64         // in milliseconds since 1970; makes the IDs of each run unique
	incidents atomic.Uint64 // counts their events
}

// NewNotifications sends the events of log to the sinks of a director's file. That includes the events so far.
func NewNotifications(f *spec.File, log *Log, spokesman Spokesman, o notify.Options) (*Notifications, error) {
	t := &Notifications{log: log, spokesman: spokesman, start: time.Now().UnixMilli()}
	if f.Cluster != nil {
		t.name, t.label = f.Cluster.Name, f.Cluster.Label
	} else {
		host, _ := os.Hostname()
		t.name, _, _ = strings.Cut(host, ".")
	}
	o.Tell, o.Outdated, o.Trouble = t.mustSend, t.outdated, log.sinkProblem
	o.Prepare, o.Finished = incident.AwaitStored, incident.Finished
	var err error
	if t.notifier, err = notify.New(o); err != nil {
		return nil, err
	}
	t.notifier.Set(f.Notify)
	return t, nil
}

// SetSinks replaces the sinks.
func (t *Notifications) SetSinks(list []notifyconf.Sink) { t.notifier.Set(list) }

// Run sends notifications until ctx ends. It then still tries to send those for the events so far.
func (t *Notifications) Run(ctx context.Context) error {
	sending, stop := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer stop()
		t.log.outbox.Forward(ctx.Done(), t.add)
	}()
	return t.notifier.Run(sending)
}

// add passes events to the sinks.
func (t *Notifications) add(list ...outgoing) {
	active := t.spokesman.Active()
	for _, e := range list {
		e.ID, e.Director, e.Cluster, e.Mark = fmt.Sprintf("%s-%d-%d", t.name, t.start, e.seq), t.name, t.label, active
		t.notifier.Add(e.Event)
	}
}

// IncidentSinks implements [incident.Sinks].
func (t *Notifications) IncidentSinks() map[string]notify.Subscription {
	return t.notifier.Subscribers(notifyconf.Incident)
}

// SendIncident implements [incident.Sinks]. The log does not store the event, because it repeats others.
func (t *Notifications) SendIncident(name string, e notify.Event) {
	e.ID, e.Director, e.Cluster = fmt.Sprintf("%s-%d-incident-%d", t.name, t.start, t.incidents.Add(1)), t.name, t.label
	t.notifier.AddTo(name, e)
}

// RetainIncidents implements [incident.Sinks].
func (t *Notifications) RetainIncidents(name string, keep func(*notify.Event) bool) {
	t.notifier.Retain(name, func(e *notify.Event) bool { return e.Kind != notifyconf.Incident || keep(e) })
}

// outdated implements Outdated of [notify.Options]. A director that is cut off finds the whole site down, while its successor knows better.
func (t *Notifications) outdated(ctx context.Context, e *notify.Event) (outdated, known bool) {
	switch opened := incident.Doubtful(e); {
	case !opened.IsZero(): // the director of the first group sends all incidents
		outdated, known = t.spokesman.ServedElsewhere(ctx, "", opened)
		return outdated && incident.Retract(e), known
	case e.Kind == notifyconf.Verdict, e.Kind == notifyconf.Health:
		return t.spokesman.ServedElsewhere(ctx, e.Service, e.Time)
	}
	return false, true
}

// mustSend implements Tell of [notify.Options].
func (t *Notifications) mustSend(ctx context.Context, e *notify.Event) bool {
	if !seenByAll(e) {
		return true
	}
	active, _ := e.Mark.([]string)
	return t.spokesman.Speaks(ctx, e.Service, e.Time, active)
}

// seenByAll reports whether all directors see an event, and not only this one.
func seenByAll(e *notify.Event) bool {
	return e.Service != "" || e.Server != "" || e.Kind == notifyconf.Gossip
}

// Sinks returns the state of the sinks.
func (t *Notifications) Sinks() []notify.Status { return t.notifier.Status() }

// Test sends a test event, and returns the responses.
func (t *Notifications) Test(ctx context.Context, x api.SinkTest) ([]api.SinkTested, error) {
	now := time.Now()
	list, err := t.notifier.Test(ctx, x.Sink, notify.Event{
		ID: fmt.Sprintf("%s-%d-test-%d", t.name, t.start, now.UnixNano()), Time: now, Director: t.name, Cluster: t.label, Kind: notifyconf.Test,
		Text: "test event, requested by " + cmp.Or(phrase.Clip(x.Who, replica.MaxWho), "somebody"),
	})
	if err != nil {
		return nil, admin.Refuse(http.StatusNotFound, "%v", err)
	}
	out := []api.SinkTested{}
	for _, a := range list {
		r := api.SinkTested{Name: a.Name, Kind: a.Kind, Took: a.Took.Seconds(), Said: a.Said}
		if a.Err != nil {
			r.Error = a.Err.Error()
		}
		out = append(out, r)
	}
	return out, nil
}
