package changes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
)

// orderSource changes a source. Only the active director may call it.
func (s *Sequencer) orderSource(ctx context.Context, epoch uint64, q *request) (*admin.Changed, error) {
	leave, err := s.awaitTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	written := *s.store.Own()
	written.Spec = *s.store.Newest().Spec
	source, err := store.Declaration(&written.Spec, q.Source)
	if err != nil {
		return nil, err
	}
	s.store.Sources().Refresh(ctx)
	d, err := s.readDraft(q)
	if err != nil {
		return nil, err
	}
	if err := s.store.LogOf(q.Source).CheckBase(d.base); err != nil {
		return nil, conflictError(fmt.Errorf("source %s: %w", q.Source, err))
	}
	d.shared, err = s.store.Sources().Parser(q.Source).Parse("source "+q.Source, d.content, source)
	if err != nil {
		return nil, admin.Refuse(http.StatusBadRequest, "%v", err)
	}
	if err := cmp.Or(s.rejectNewKeys(q, &d), s.rejectUnenforceable(q, &d)); err != nil {
		return nil, err
	}
	out, err := s.reviewSource(ctx, q, &written, d.shared)
	if err == nil && !q.Change.DryRun {
		err = s.storeSource(ctx, epoch, q, &d, out)
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// reviewSource validates the next content of a source against the specification and the network, and describes its effects.
func (s *Sequencer) reviewSource(ctx context.Context, q *request, written, next *spec.File) (*admin.Changed, error) {
	if written.Director.Interface == "" {
		return nil, admin.Refuse(http.StatusBadRequest, "sources use the default interface: set director: interface in the directors' files")
	}
	contents := s.store.Sources().InForce()
	old := cmp.Or(contents[q.Source], &spec.Spec{})
	if !q.Change.Force {
		if err := s.rejectUsedSourceAddresses(ctx, written, store.NewVIPs(old, &next.Spec)); err != nil {
			return nil, err
		}
		if err := s.rejectUnforwardedNAT(ctx, old, &next.Spec); err != nil {
			return nil, err
		}
	}
	out := &admin.Changed{Changes: limitChanges(spec.Compare(old, &next.Spec))}
	out.Unchanged = q.Change.DryRun && len(out.Changes) == 0
	for _, w := range next.Warnings {
		out.Warnings = append(out.Warnings, w.Error())
	}
	merged, skipped := written.WithSources(store.WithContent(contents, q.Source, &next.Spec))
	if err := s.checkSize(&merged.Spec); err != nil {
		return nil, err
	}
	var before []spec.Skipped
	if len(skipped) > 0 {
		_, before = written.WithSources(contents)
	}
	for i := range skipped {
		if x := &skipped[i]; x.Source != q.Source && !slices.Contains(before, *x) {
			return nil, admin.Refuse(http.StatusBadRequest, "source %s has a service %q already: choose another name", x.Source, x.Service)
		}
	}
	own := slices.DeleteFunc(skipped, func(x spec.Skipped) bool { return x.Source != q.Source })
	out.Outages = store.DescribeSkipped(own)
	q.rerouted = s.reviewPaths(old, &next.Spec, out)
	var err error
	if q.Change.DryRun {
		out.Plan, err = s.o.DryRun(ctx, &merged.Spec)
	}
	return out, err
}

// rejectUsedSourceAddresses returns an error with all those new VIPs of a source that the specification or another host uses.
func (s *Sequencer) rejectUsedSourceAddresses(ctx context.Context, written *spec.File, vips []spec.VIP) error {
	reserved, used := written.Spec.Addresses(), make(map[netip.Addr]string)
	vips = slices.DeleteFunc(vips, func(v spec.VIP) bool {
		if a := v.Prefix.Addr(); reserved[a] {
			used[a] = "an address of the specification"
		}
		return reserved[v.Prefix.Addr()]
	})
	maps.Copy(used, s.usedAddresses(ctx, vips))
	if len(used) == 0 {
		return nil
	}
	list := slices.SortedFunc(maps.Keys(used), netip.Addr.Compare)
	return &admin.Error{Status: http.StatusBadRequest, Code: admin.AddressInUse, Addresses: list,
		Text: fmt.Sprintf("%s is %s: a VIP must be an address that no host uses", list[0], used[list[0]])}
}

// storeSource replicates a change of a source, and completes out.
func (s *Sequencer) storeSource(ctx context.Context, epoch uint64, q *request, d *draft, out *admin.Changed) error {
	l, err := s.store.Sources().Log(q.Source)
	if err != nil {
		return err
	}
	old := edit.Document{Spec: cmp.Or(s.store.Sources().InForce()[q.Source], &spec.Spec{})}
	meta := q.meta(q.note(replica.Log{}, s.store.Parse, old, d.document()))
	res, err := s.store.Sources().Propose(ctx, l, d.proposal(epoch, meta))
	switch {
	case errors.Is(err, replica.ErrConflict):
		return conflictError(fmt.Errorf("source %s: %w", q.Source, err))
	case errors.Is(err, replica.ErrNotAcknowledged), errors.Is(err, replica.ErrLeftOver):
		return admin.UnknownOutcome(fmt.Errorf("source %s: %w", q.Source, err))
	case err != nil:
		return fmt.Errorf("source %s on director %q: %w", q.Source, s.o.Settings.Name, err)
	}
	if !res.Unchanged {
		s.o.Event(slog.LevelInfo, "source %s: %s", q.Source, describeStored(res, meta))
	}
	describeResult(&res, out)
	return nil
}

// protectSources rejects a change of the specification after which VIPs or services of a source would no longer be served.
func (s *Sequencer) protectSources(d *draft) error {
	current := *s.store.Own()
	current.Spec = *s.store.Newest().Spec
	if len(current.Spec.Sources) == 0 {
		return nil
	}
	contents := s.store.Sources().InForce()
	_, before := current.WithSources(contents)
	_, after := d.full.WithSources(contents)
	lost := store.DescribeSkipped(slices.DeleteFunc(after, func(x spec.Skipped) bool {
		return slices.ContainsFunc(before, func(o spec.Skipped) bool { return o.VIP == x.VIP && o.Service == x.Service })
	}))
	for _, source := range current.Spec.Sources {
		if c := contents[source.Name]; c != nil && len(c.VIPs) > 0 && d.full.Spec.Source(source.Name) == nil {
			lost = append(lost, fmt.Sprintf("source %s is removed, although it has VIPs", source.Name))
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return admin.Refuse(http.StatusBadRequest, "the change is rejected, because after it %s (drover apply --force accepts that)",
		strings.Join(lost, "; "))
}

// undrainedInSources returns a warning for each host that next drains, but that a source still sends connections to.
func (s *Sequencer) undrainedInSources(next *spec.Spec) (out []string) {
	if len(next.Sources) == 0 {
		return nil
	}
	contents, drained := s.store.Sources().InForce(), serverAddresses(next, true)
	for _, source := range next.Sources {
		used := serverAddresses(cmp.Or(contents[source.Name], &spec.Spec{}), false)
		for a := range drained {
			if used[a] {
				out = append(out, fmt.Sprintf("%s is drained, but still gets connections from source %s", a, source.Name))
			}
		}
	}
	slices.Sort(out)
	return out
}

// serverAddresses returns the addresses of the real servers that are drained, or of the others.
func serverAddresses(s *spec.Spec, drained bool) map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for i := range s.Services {
		for j := range s.Services[i].RealServers {
			if r := &s.Services[i].RealServers[j]; r.Drain.On == drained {
				out[r.Addr] = true
			}
		}
	}
	return out
}
