package reconcile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// maxTrials limits the writes with which a pass searches for the Services that the director rejects.
const maxTrials = 40

// rejection is why the director has rejected one version of a Service.
type rejection struct {
	resourceVersion string
	why             string
	until           time.Time
}

// writer writes plans to the source during one pass.
type writer struct {
	loop    *Loop
	in      *plan.Input
	version string // of in.Content
	trials  int
}

// pass writes the source, and only then the statuses, so that no status has an address that the director has not accepted.
func (l *Loop) pass(ctx context.Context, s *client.Source, f *client.SourceFeedback, services []plan.Service, nodes []plan.Node) error {
	t := l.term
	maps.DeleteFunc(t.inUse, func(_ netip.Addr, until time.Time) bool { return time.Now().After(until) })
	in := &plan.Input{Services: services, Nodes: nodes, Source: l.Source, Content: s.Content, Ranges: s.Addresses, Reserved: s.Reserved,
		Skipped: s.Skipped, Directors: s.Directors, Networks: s.Networks, Settings: t.settings, Rejected: t.rejections(services), Cache: &t.cache}
	in.HealthPort = t.port.state(ctx, l.Connect, nodes, t.settings.HealthPort)
	if in.HealthPort != plan.PortOpen && t.settings.HealthPort != 0 {
		in.KubeletPort = t.kubelets.state(ctx, l.Connect, in, time.Now())
	}
	addFeedback(in, f)
	w := &writer{loop: l, in: in, version: s.Version}
	p, err := w.write(ctx)
	if isRejection(err) && len(p.Changed) > 0 {
		p, err = w.isolate(ctx, p, err)
	}
	t.remember(in, f != nil)
	if err != nil {
		p = unapplied(p, err)
	}
	l.countServices(services, &p)
	return errors.Join(err, l.publish(ctx, p))
}

func addFeedback(in *plan.Input, f *client.SourceFeedback) {
	if f == nil {
		return
	}
	in.ClientLists = f.ClientLists
	in.Taken, in.Outages = make(map[string]bool), make(map[string]plan.Outage)
	for _, name := range f.OtherServices {
		in.Taken[name] = true
	}
	for name, o := range f.Outages {
		in.Outages[name] = plan.Outage{Checking: o.Code == client.OutageChecking, Idle: o.Code == client.OutageIdle,
			Rejected: o.Code == client.OutageRejected, Failure: o.Text}
	}
}

// write writes the plan for the input, without the addresses that turn out to be in use.
func (w *writer) write(ctx context.Context) (plan.Plan, error) {
	l := w.loop
	for {
		w.in.InUse = slices.Collect(maps.Keys(l.term.inUse))
		p := plan.Make(w.in)
		if p.Content == w.in.Content {
			return p, nil
		}
		result, err := l.Director.ApplySource(ctx, l.Source, []byte(p.Content), w.version)
		if err != nil && l.term.avoidAddresses(err) {
			continue
		} else if err != nil {
			return p, fmt.Errorf("failed to write source %q: %w", l.Source, err)
		}
		if result.Changed {
			l.Log.Info("source written", "source", l.Source, "version", result.Version)
			w.in.Content, w.version = p.Content, result.Version
		}
		if w.in.Outages != nil { // they are about the previous content
			for _, name := range p.Unchecked {
				w.in.Outages[name] = plan.Outage{Checking: true}
			}
		}
		return p, nil
	}
}

// isRejection reports whether the director has rejected the content itself.
func isRejection(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Status/100 == 4 && e.Status != http.StatusConflict && e.Status != http.StatusNotFound
}

// isolate writes the changes of a rejected plan, except for the Services that cause the rejection.
func (w *writer) isolate(ctx context.Context, rejected plan.Plan, cause error) (plan.Plan, error) {
	w.hold(rejected.Changed, cause)
	if _, err := w.write(ctx); err != nil { // no Service is the cause
		w.release(rejected.Changed)
		return rejected, err
	}
	w.bisect(ctx, rejected.Changed)
	return w.write(ctx)
}

// bisect writes each half of some held Services. The director rejects at least one of them.
func (w *writer) bisect(ctx context.Context, held []plan.Object) {
	if len(held) < 2 {
		return
	}
	for half := range slices.Chunk(held, (len(held)+1)/2) {
		if w.trials == maxTrials {
			return
		}
		w.trials++
		w.release(half)
		_, err := w.write(ctx)
		if isRejection(err) {
			w.hold(half, err)
			w.bisect(ctx, half)
		}
	}
}

func (w *writer) hold(services []plan.Object, cause error) {
	for _, s := range services {
		w.in.Rejected[s] = cause.Error()
	}
}

func (w *writer) release(services []plan.Object) {
	for _, s := range services {
		delete(w.in.Rejected, s)
	}
}

// rejections returns the recent rejections of Services that have not changed since.
func (t *term) rejections(services []plan.Service) map[plan.Object]string {
	out, current := make(map[plan.Object]string), make(map[plan.Object]rejection)
	for i := range services {
		s := &services[i]
		if r, ok := t.rejected[s.Object]; ok && r.resourceVersion == s.ResourceVersion && time.Now().Before(r.until) {
			out[s.Object], current[s.Object] = r.why, r
		}
	}
	t.rejected = current
	return out
}

// remember records the new rejections of a pass, and the addresses of Services that the director must probe if it can.
func (t *term) remember(in *plan.Input, probes bool) {
	t.awaited = nil
	for i := range in.Services {
		s := &in.Services[i]
		if _, known := t.rejected[s.Object]; !known && in.Rejected[s.Object] != "" {
			t.rejected[s.Object] = rejection{s.ResourceVersion, in.Rejected[s.Object], time.Now().Add(maxInterval)}
		}
		for _, a := range s.Status {
			if _, used := t.inUse[a]; used && s.Managed && probes && !slices.Contains(t.awaited, a) {
				t.awaited = append(t.awaited, a)
			}
		}
	}
}

// avoidAddresses records the addresses that other hosts use according to an error, and reports whether one of them is new.
func (t *term) avoidAddresses(err error) (added bool) {
	rejection, ok := errors.AsType[*client.Error](err)
	if !ok {
		return false
	}
	for _, a := range rejection.AddressesInUse {
		_, known := t.inUse[a]
		t.inUse[a], added = time.Now().Add(maxInterval), added || !known
	}
	return added
}

// releaseAddresses stops avoiding the awaited addresses that no host has answered for.
func (t *term) releaseAddresses(f *client.SourceFeedback) {
	for _, a := range t.awaited {
		if f != nil && slices.Contains(f.InUse, a) {
			t.inUse[a] = time.Now().Add(maxInterval)
			continue
		}
		delete(t.inUse, a)
		t.changed.Store(true)
	}
	t.awaited = slices.DeleteFunc(t.awaited, func(a netip.Addr) bool { return t.inUse[a].IsZero() })
}

// unapplied returns the events of a plan whose source was not written: Services that wait for it get the error, and nothing is confirmed.
func unapplied(p plan.Plan, err error) plan.Plan {
	out := plan.Plan{Events: slices.DeleteFunc(p.Events, plan.Event.Confirms), Outage: p.Outage}
	waiting := p.Changed
	for _, s := range p.Statuses {
		if !slices.Contains(p.Changed, s.Object) {
			waiting = append(waiting, s.Object)
		}
	}
	for _, s := range waiting {
		out.Events = append(out.Events, plan.Event{Object: s, Reason: plan.SyncFailed, Message: err.Error()})
	}
	return out
}
