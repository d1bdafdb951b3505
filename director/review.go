package director

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
	"github.com/drover-lb/drover/director/internal/impact"
	"github.com/drover-lb/drover/director/internal/reroute"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/config/history"
	"github.com/drover-lb/drover/internal/gossip"
)

// maxChanges limits the differences in the response to a change.
const maxChanges = 1000

// reviewer has the state of the real servers that the review of a change needs.
type reviewer struct {
	members *Members
	health  *health.Engine                               // nil: no server has results
	paths   func() (*spec.Spec, []controller.PathStatus) // [controller.Controller.Paths]
}

// site returns the present state of the real servers.
func (r *reviewer) site() *impact.Site {
	x := &impact.Site{Members: r.members.all(), Unavailable: r.unavailable, Failed: func(name string) bool {
		m, known := r.members.node.Member(name)
		return known && m.State == cluster.Failed
	}}
	if r.health != nil {
		x.Health = r.health.View()
	}
	return x
}

// unavailable returns the real servers to which a live distributor sends no requests, as "POOL/SERVER".
func (r *reviewer) unavailable() map[string]bool {
	out := make(map[string]bool)
	for _, record := range r.members.node.Records(gossip.DistributorRecord) {
		var d gossip.Distributing
		if record.State == cluster.Alive && json.Unmarshal(record.Value, &d) == nil && d.Version != "" {
			for name := range d.Out {
				out[name] = true
			}
		}
	}
	return out
}

// reviewPaths returns the services whose paths change when next replaces old, and warns of those whose new paths cannot be verified.
func (r *reviewer) reviewPaths(old, next *spec.Spec, out *admin.Changed) reroute.Changes {
	members := r.members.all()
	before, after := old.Expand(members), next.Expand(members)
	changes := reroute.Compare(&before, &after)
	out.Outages = append(out.Outages, changes.Unverified()...)
	return changes
}

// review compares a draft with the newest specification, and describes its effects in out. It adds the drains that the change must keep to
// the draft, and rejects it with status 412 if it violates min_servers. No other change may be ordered until the draft is stored.
func (s *Specification) review(r *reviewer, q *request, d *draft, out *admin.Changed) error {
	current := s.newest()
	if q.Change.KeepDrains && q.Rollback == "" {
		if err := s.keepDrains(r, current, d, out); err != nil {
			return admin.Refuse(http.StatusBadRequest, "%v", err)
		}
	}
	d.replaces, out.EndedDrains = current, history.EndedDrains(current, d.document())
	out.Changes = limitChanges(spec.Compare(current.Spec, &d.shared.Spec))
	out.Unchanged = q.Change.DryRun && len(out.Changes) == 0
	if head, stored := s.rep.Log().Head(); stored && q.Change.DryRun {
		out.Version = head.Version.String() // a pipeline passes it to --if-version, so that it applies exactly what it has previewed
	}
	var forbidden []string
	for _, o := range r.site().Outages(current.Spec, &d.shared.Spec) {
		out.Outages = append(out.Outages, o.Text)
		if o.Limited {
			forbidden = append(forbidden, o.Text)
		}
	}
	out.Outages = append(out.Outages, r.members.syncConflicts(d.full)...)
	q.rerouted = r.reviewPaths(current.Spec, &d.shared.Spec, out)
	if len(forbidden) > 0 && !q.Change.AllowOutage {
		for _, why := range out.Lacking {
			forbidden = append(forbidden, why)
		}
		return admin.Refuse(http.StatusPreconditionFailed, "the change is rejected: %s (--allow-outage overrides min_servers)",
			strings.Join(forbidden, "; "))
	}
	return nil
}

// limitChanges shortens a list of differences to maxChanges.
func limitChanges(list []string) []string {
	if n := len(list); n > maxChanges {
		return append(list[:maxChanges:maxChanges], fmt.Sprintf("~ %d more differences", n-maxChanges))
	}
	return list
}

// newest returns the specification that the next change replaces. It may be stored, but not in force yet.
func (s *Specification) newest() edit.Document {
	head, stored := s.rep.Log().Head()
	s.mu.Lock()
	inForce := s.inForce
	fileChanged := s.edits != nil && (s.edits.base == nil || !s.edits.base.Equal(&s.own.Spec))
	s.mu.Unlock()
	if stored && !fileChanged {
		if f, err := s.parsed(head.Content, head.Version.String()); err == nil {
			return edit.Document{Text: head.Content, Spec: &f.Spec}
		}
	}
	return edit.Document{Spec: &inForce.Spec}
}

// keepDrains adds the drains that commands have started to a draft.
func (s *Specification) keepDrains(r *reviewer, current edit.Document, d *draft, out *admin.Changed) error {
	pooled := func(svc *spec.Service, server *spec.RealServer) bool {
		return s.listedForDrain(r.members.all(), svc, server)
	}
	text, kept, err := edit.KeepDrains(current, edit.Document{Text: d.content, Spec: &d.shared.Spec}, pooled)
	if err != nil || bytes.Equal(text, d.content) {
		return err
	}
	d.content, out.KeptDrains = text, kept
	if d.shared, err = spec.ParseSpec("the specification", text); err != nil {
		return err
	}
	d.full, err = s.Own().With(d.shared)
	return err
}

// listedForDrain implements [edit.Pooled]. The agent of a member is often stopped during its maintenance, so the history decides unless the
// server is a member now: a server that was listed before its drain came from a file.
func (s *Specification) listedForDrain(members []spec.Member, svc *spec.Service, r *spec.RealServer) bool {
	if slices.ContainsFunc(members, func(m spec.Member) bool { return m.Pool == svc.Pool && m.Address == r.Addr }) {
		return true
	}
	for _, e := range s.Log().List() {
		if history.IsDrain(e) {
			continue
		}
		f, err := spec.ParseSpec("", e.Content)
		if err != nil {
			continue
		}
		then, err := edit.Ref{Key: svc.Key}.Find(&f.Spec)
		if err != nil {
			break
		}
		i := edit.ServerRef{Addr: r.Addr, Port: r.Port}.Index(then)
		if i < 0 || !then.RealServers[i].Drain.On {
			return i < 0
		}
	}
	return true
}
