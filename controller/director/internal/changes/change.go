package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/reroute"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
)

// ErrNotReplicated is the reason why a change is rejected if each director has VIPs and services in its own file.
var ErrNotReplicated = errors.New("VIPs and services are not replicated")

// errTakenOver is the reason why a change was discarded.
var errTakenOver = errors.New("another director took over")

// request is a requested change. Directors forward it to the leader, which orders all changes.
type request struct {
	Change   admin.Change    `json:"change"`
	Rollback string          `json:"rollback,omitempty"` // restore this version; Change then has no content
	From     string          `json:"from"`               // the director that received the request
	Source   string          `json:"source,omitempty"`   // "": the specification
	Drain    json.RawMessage `json:"drain,omitempty"`    // the order for a [DrainEditor]; Change then has no content

	edit     DrainEditor     // of this director; set by a [Drainer]
	rerouted reroute.Changes // set by the review
}

// Submit changes a source, or the specification if source is "", and returns once that is acknowledged. If rollback is a version, it
// restores that version. An error means that the change was not made, unless it is a [*admin.Error] with an unknown outcome.
func (s *Sequencer) Submit(ctx context.Context, source string, c admin.Change, rollback string) (*admin.Changed, error) {
	if c.IfVersion == (replica.Version{}).String() { // as a base, the zero version is no condition
		c.IfVersion = admin.NoVersion
	}
	c.Who, c.What = phrase.Line(c.Who, replica.MaxWho), phrase.Line(c.What, replica.MaxWhat)
	out, err := s.change(ctx, request{Change: c, Rollback: rollback, From: s.o.Settings.Name, Source: source})
	if err == nil || errors.Is(err, ErrNotReplicated) {
		return out, err
	}
	return nil, withOutcome(err)
}

// withOutcome returns the error of a change with its outcome. Errors after which it may have been made have one already.
func withOutcome(err error) *admin.Error {
	out := admin.Error{Status: http.StatusServiceUnavailable, Text: err.Error()}
	var refused *admin.Error
	if errors.As(err, &refused) {
		out = *refused
	}
	out.Outcome = cmp.Or(out.Outcome, admin.NotMade)
	return &out
}

// change makes a change here, or forwards it to the active director.
func (s *Sequencer) change(ctx context.Context, q request) (*admin.Changed, error) {
	if !s.store.Editable() {
		if s.o.Settings.Standalone {
			return nil, admin.Refuse(http.StatusServiceUnavailable, "edits cannot be stored, change the file %s instead: %s", s.o.Path,
				cmp.Or(s.store.StorageError(), "there is no data directory"))
		}
		return nil, ErrNotReplicated
	}
	if q.From == s.o.Settings.Name {
		return s.submit(ctx, q)
	}
	// Another director may learn earlier than this one which director is active.
	if leader, epoch, err := s.o.Leader(ctx, false); err == nil && leader == s.o.Settings.Name {
		return s.order(ctx, epoch, q)
	}
	return nil, errLeaderChanged
}

// draft is a parsed and validated change, ready to be ordered.
type draft struct {
	base     replica.Version // apply only on top of this version; zero: any version
	rollback replica.Version // restore this version; zero: content is new
	content  []byte
	shared   *spec.File    // the parsed content
	full     *spec.File    // with this director's own settings
	replaces edit.Document // set by the review
}

// parseCondition returns the base of a change with a condition.
func parseCondition(version string) (replica.Version, error) {
	switch version {
	case "":
		return replica.Version{}, nil
	case admin.NoVersion, replica.Version{}.String():
		return replica.Empty(), nil
	}
	return replica.ParseVersion(version)
}

// readDraft returns the condition and the content of a request.
func (s *Sequencer) readDraft(q *request) (d draft, err error) {
	d.base, err = parseCondition(q.Change.IfVersion)
	if err != nil {
		return d, admin.Refuse(http.StatusBadRequest, "if-version: %v, or %s", err, admin.NoVersion)
	}
	d.content = []byte(q.Change.Content)
	if q.Rollback != "" {
		d.rollback, err = replica.ParseVersion(q.Rollback)
		if err != nil {
			return d, admin.Refuse(http.StatusBadRequest, "%v", err)
		}
		old, err := s.store.LogOf(q.Source).Get(d.rollback)
		if err != nil {
			return d, admin.Refuse(http.StatusNotFound, "%v", err)
		}
		if s.store.LogOf(q.Source).Outcome(old.Change) == replica.Discarded && !q.Change.Force {
			return d, admin.Refuse(http.StatusBadRequest, "version %v was discarded; --force applies it nevertheless", old.Change)
		}
		d.content = old.Content
	}
	return d, nil
}

// prepare parses and validates a request.
func (s *Sequencer) prepare(q *request) (d draft, err error) {
	d, err = s.readDraft(q)
	if err != nil {
		return d, err
	}
	d.shared, err = s.store.Parse("the specification", d.content)
	if err == nil {
		d.full, err = s.store.Own().With(d.shared)
	}
	if err != nil {
		return d, admin.Refuse(http.StatusBadRequest, "%v", err)
	}
	return d, nil
}

// order makes a change. Only the active director may call it.
func (s *Sequencer) order(ctx context.Context, epoch uint64, q request) (*admin.Changed, error) {
	deadline, order := time.Now().Add(replica.DefaultTimeout), s.orderSpecification
	switch {
	case q.Source != "":
		order = s.orderSource
	case q.Drain != nil:
		order = s.orderDrain
	}
	out, err := order(ctx, epoch, &q)
	if err == nil && !q.Change.DryRun {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		out.Outages = append(out.Outages, q.rerouted.Await(ctx, s.o.Paths)...)
	}
	return out, err
}

// orderSpecification changes the specification itself.
func (s *Sequencer) orderSpecification(ctx context.Context, epoch uint64, q *request) (*admin.Changed, error) {
	d, err := s.prepare(q)
	if err != nil {
		return nil, err
	}
	leave, err := s.awaitTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return s.commit(ctx, epoch, q, &d)
}

// commit validates the draft of a request, and stores it unless that is a dry run. The caller has the turn.
func (s *Sequencer) commit(ctx context.Context, epoch uint64, q *request, d *draft) (*admin.Changed, error) {
	out, err := s.validate(ctx, q, d)
	if err != nil {
		return nil, err
	}
	if q.Change.DryRun {
		out.Plan, err = s.o.DryRun(ctx, s.store.WithSources(&d.full.Spec))
		if err != nil {
			return nil, err
		}
		return out, nil
	}
	if err := s.store.RecordFile(ctx, epoch, true); err != nil {
		return nil, admin.Refuse(http.StatusServiceUnavailable, "%v", err)
	}
	meta := q.meta(q.note(s.store.Log(), s.store.Parse, d.replaces, d.document()))
	res, err := s.replicate(ctx, epoch, d, meta)
	if err != nil {
		return nil, err
	}
	if !res.Unchanged {
		s.o.Event(slog.LevelInfo, "%s", describeStored(res, meta))
	}
	describeResult(&res, out)
	if !s.store.Replicated() {
		s.store.AwaitAdoption(ctx, res.Version)
	}
	return out, nil
}

// describeResult adds the version of a change to out, and where it is stored.
func describeResult(res *replica.Result, out *admin.Changed) {
	out.Version, out.Unchanged, out.Stored = res.Change.String(), res.Unchanged, res.Stored
	if len(res.Missing) > 0 {
		out.Missing = make(map[string]string)
		for node, why := range res.Missing {
			out.Missing[node] = why.Error()
		}
	}
}

// validate compares a change with the specification in force and the state of the cluster, and returns what it finds.
func (s *Sequencer) validate(ctx context.Context, q *request, d *draft) (*admin.Changed, error) {
	if err := d.checkBase(s.store.Log(), s.store.Parse, q.Change.KeepDrains && q.Rollback == ""); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.rejectNewKeys(q, d), s.rejectUnenforceable(q, d)); err != nil {
		return nil, err
	}
	if err := d.full.Director.PermitChange(s.store.Newest().Spec, &d.shared.Spec); err != nil {
		return nil, admin.Refuse(http.StatusBadRequest, "%v", err)
	}
	if !q.Change.Force {
		if err := s.protectSources(d); err != nil {
			return nil, err
		}
		if err := s.rejectUsedAddresses(ctx, d); err != nil {
			return nil, err
		}
		if err := s.rejectUnforwardedNAT(ctx, s.store.Newest().Spec, &d.shared.Spec); err != nil {
			return nil, err
		}
	}
	out := &admin.Changed{Unfit: withoutRouters(d.shared.Spec.VIPs, s.o.Peers.Others()), Lacking: s.o.EmptyPools(&d.shared.Spec)}
	for _, w := range d.shared.Warnings {
		out.Warnings = append(out.Warnings, w.Error())
	}
	out.Warnings = append(out.Warnings, d.full.SyncConflicts()...)
	out.Outages = s.undrainedInSources(&d.shared.Spec) // unlike Warnings, these are shown to every user
	if s.store.Replicated() && len(s.o.Peers.Others()) > 0 && q.Drain == nil {
		out.Outages = append(out.Outages, hostBoundChecks(&d.shared.Spec)...)
	}
	if err := s.review(q, d, out); err != nil {
		return nil, err
	}
	return out, nil
}

// hostBoundChecks returns a warning for each source address of checks that is not a VIP: only one director can have it.
func hostBoundChecks(s *spec.Spec) (out []string) {
	for i := range s.Services {
		for _, c := range s.Services[i].Checks {
			if c.Bind.IsValid() && !slices.ContainsFunc(s.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == c.Bind }) {
				out = append(out, fmt.Sprintf("checks with bind: %s cannot run on directors without that address: remove bind", c.Bind))
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// awaitTurn waits until no other change is in progress, so that each is validated against its predecessor.
func (s *Sequencer) awaitTurn(ctx context.Context) (leave func(), err error) {
	select {
	case s.turn <- struct{}{}:
		return func() { <-s.turn }, nil
	case <-time.After(replica.DefaultTimeout):
		return nil, admin.Refuse(http.StatusServiceUnavailable, "other changes are still in progress after %s", replica.DefaultTimeout)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// withoutRouters returns the directors whose own files contain no routers although a VIP needs them, with reasons.
func withoutRouters(vips []spec.VIP, others map[string]gossip.Director) map[string]string {
	i := slices.IndexFunc(vips, func(v spec.VIP) bool { return v.Announce == spec.ByBGP })
	if i < 0 {
		return nil
	}
	out := make(map[string]string)
	for name, d := range others {
		if d.Routing == nil { // a director with bgp: announces it even without anycast VIPs
			out[name] = fmt.Sprintf("its own file has no bgp:, which VIP %s needs (announce: bgp)", vips[i].Prefix.Addr())
		}
	}
	return out
}

// proposal returns the draft in the form that the store takes.
func (d *draft) proposal(epoch uint64, meta replica.Meta) store.Proposal {
	return store.Proposal{Epoch: epoch, Base: d.base, Content: d.content, File: d.shared, Meta: meta}
}

// replicate stores a change on all directors, and returns once it is acknowledged.
func (s *Sequencer) replicate(ctx context.Context, epoch uint64, d *draft, meta replica.Meta) (res replica.Result, err error) {
	res, err = s.store.Propose(ctx, d.proposal(epoch, meta))
	switch {
	case errors.Is(err, replica.ErrConflict):
		return res, conflictError(err)
	case errors.Is(err, replica.ErrNotAcknowledged):
		return res, s.awaitOutcome(ctx, res, err)
	case errors.Is(err, replica.ErrLeftOver):
		return res, admin.UnknownOutcome(fmt.Errorf("director %q: %w", s.o.Settings.Name, err))
	case errors.Is(err, replica.ErrStorage):
		return res, admin.Refuse(http.StatusServiceUnavailable, "director %q: %v", s.o.Settings.Name, err)
	}
	return res, err
}

// awaitOutcome waits for a change that was stored but not acknowledged, for example because its director lost the role in the meantime.
// The next active director acknowledges or discards it. The result is nil if it is in force.
func (s *Sequencer) awaitOutcome(ctx context.Context, res replica.Result, cause error) error {
	ctx, cancel := context.WithTimeout(ctx, store.OutcomeTimeout)
	defer cancel()
	v := res.Change
	for {
		changed := s.store.NextUpdate()
		switch s.store.Replica().Log().Outcome(v) {
		case replica.Committed:
			return nil
		case replica.Discarded:
			return fmt.Errorf("the change was not made: %w without version %v", errTakenOver, v)
		case replica.Pending:
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return admin.UnknownOutcome(fmt.Errorf("%w (%v)", cause, res))
		}
	}
}
