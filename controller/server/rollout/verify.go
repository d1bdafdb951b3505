package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/loss"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/history"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// evaluateInterval is the minimum pause between two evaluations of the verdict. It is longer in a large site.
	evaluateInterval = 250 * time.Millisecond
	// maxOvertime limits how long a verification continues after its time, because a problem has just appeared.
	maxOvertime = 3 * confirmTime
	// restoreTimeout limits the attempts to restore the previous version.
	restoreTimeout = 30 * time.Second
	// recoveryTimeout limits the wait for the checks to pass again afterwards.
	recoveryTimeout = 10 * time.Second
	// maxVerifying limits the verifications in progress, and maxVerifications all that are kept.
	maxVerifying, maxVerifications = 16, 64
	// maxEvidence limits the problems in the result of a verification.
	maxEvidence = 10
)

// verification is a change whose effect on clients is watched.
type verification struct {
	version     replica.Version
	who         string
	duration    time.Duration
	leader      cluster.Member // the director that has ordered the change
	regressions *regressions
	clients     *comparison
	datagrams   datagrams
	checks      changedChecks
	began       time.Time
	losses      []loss.Loss
	closed      []closure
	rejections  []problem.Problem
}

// Verifications returns the latest verifications of this director, oldest first.
func (r *Rollout) Verifications() []admin.Verification {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]admin.Verification, len(r.verifications))
	for i, v := range r.verifications {
		out[i] = *v
	}
	return out
}

// applyVerified makes a change and starts its verification, which continues if the client disappears. A dry run has the same refusals.
func (r *Rollout) applyVerified(ctx context.Context, ch admin.Change, deadline time.Time, private bool) (*admin.Changed, error) {
	old, next := &r.o.Specification.Written().Spec, r.parse(ch.Content)
	if next == nil { // the active director rejects it, unless it is of a later release
		next = old
	}
	v := &verification{who: ch.Who, duration: time.Duration(ch.VerifySeconds * float64(time.Second))}
	targets := r.ask(ctx, r.targets(next))
	warnings, err := r.observeBefore(ctx, v, &ch, new(r.o.Expand(old)), new(r.o.Expand(next)), targets)
	if err != nil {
		return nil, admin.WithNotMade(err)
	}
	before, err := r.knownVerdict(ctx)
	if err != nil {
		return nil, admin.WithNotMade(fmt.Errorf("the change cannot be verified, because %w", err))
	}
	leader, _, err := r.o.Specification.Leader(ctx, true)
	if err == nil {
		err = r.reserve()
	}
	if err != nil {
		return nil, admin.WithNotMade(err)
	}
	v.began = time.Now()
	v.leader, _ = r.o.Node.Member(leader)
	out, err := r.apply(r.lifetime, ch, targets, deadline, private)
	if err != nil {
		r.release()
		return out, err
	}
	out.Outages = append(out.Outages, warnings...)
	if ch.DryRun {
		r.release()
		return out, nil
	}
	if out.Unchanged {
		r.release()
		out.Verification = unchanged(out.Version, before)
		return out, nil
	}
	v.version, _ = replica.ParseVersion(out.Version)
	v.regressions = newRegressions(before, old, next, v.clients.changed, ch.AllowRejection)
	for _, n := range out.Nodes {
		if n.State == admin.NodeRejects && !n.RejectsPresent && !ch.AllowRejection {
			v.rejections = append(v.rejections, problem.Rejected.New(problem.Details{Node: n.Name,
				Text: fmt.Sprintf("%s %s rejects the new version", n.Kind, n.Name), Cause: n.Reason}))
		}
	}
	out.Verification = r.start(v)
	return out, nil
}

func (r *Rollout) knownVerdict(ctx context.Context) (*admin.Verdict, error) {
	now, err := r.o.Verdict(ctx)
	if err == nil && now.State == admin.Undetermined {
		err = errors.New(now.Summary)
	}
	if err != nil {
		return nil, fmt.Errorf("the verdict is unknown: %w", err)
	}
	return now, nil
}

// observeBefore records what clients get before a change. If that would take away something that they use, it returns an error, or with
// AllowOutage warnings.
func (r *Rollout) observeBefore(ctx context.Context, v *verification, ch *admin.Change, old, next *spec.Spec, targets []*target) (
	warnings []string, err error) {
	earlier, err := r.readCounters(ctx)
	if err != nil {
		return nil, err
	}
	changed := newDifference(old, next)
	v.clients, v.datagrams = newComparison(r.askWitnesses, changed), newDatagrams(changed, earlier)
	v.checks, v.losses = newChangedChecks(changed, earlier), loss.Of(old, next)
	if ch.AllowOutage {
		v.clients.exempt = newExemptions(changed, v.losses, targets)
	}
	switch {
	case !ch.DryRun && !old.Equal(next):
		v.clients.observeBefore(ctx, len(v.losses) > 0, r.lineage(r.o.Specification.Log()).UndonePeriods())
	case len(v.losses) > 0: // the counters get the same time to show clients
		wakeup.Sleep(ctx, samplesBefore*sampleInterval)
	}
	if len(v.losses) > 0 {
		now, err := r.readCounters(ctx)
		if err != nil {
			return nil, err
		}
		v.closed = closures(v.losses, earlier, now)
	}
	warnings, err = r.objections(ctx, v, targets)
	warnings = append(warnings, r.emptyPools(old, next)...)
	if len(warnings) > 0 && !ch.AllowOutage {
		return nil, admin.Refuse(http.StatusPreconditionFailed, "the change was not made: %s; add --allow-outage if that is intended",
			strings.Join(warnings, "; "))
	}
	return warnings, cmp.Or(err, context.Cause(ctx))
}

// unchanged returns the outcome for a version that was in force already, or nil if clients have no problem. The request may repeat one
// whose outcome was unknown, so that version may be the cause.
func unchanged(version string, now *admin.Verdict) *admin.Verification {
	i := slices.IndexFunc(now.Problems, func(p problem.Problem) bool { return harmful(&p) && p.Severity != problem.Notice })
	if i < 0 {
		return nil
	}
	return &admin.Verification{Version: version, Outcome: admin.Unverified, InForce: version, Text: fmt.Sprintf(
		"version %s was in force already, and it is unknown whether it causes this problem: %s", version, verdict.Sentence(&now.Problems[i]))}
}

// reserve counts a verification until release is called.
func (r *Rollout) reserve() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.lifetime.Err() != nil:
		return errors.New("the director is stopping")
	case r.verifying == maxVerifying:
		return admin.Refuse(http.StatusTooManyRequests, "%d changes are already being verified: wait for one of them", maxVerifying)
	}
	r.verifying++
	r.watchers.Add(1)
	return nil
}

func (r *Rollout) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.verifying--
	r.watchers.Done()
}

// start runs a reserved verification in the background, and returns its initial state.
func (r *Rollout) start(v *verification) *admin.Verification {
	state := admin.Verification{Version: v.version.String(), Outcome: admin.Verifying,
		Text: fmt.Sprintf("verifying version %v for %v", v.version, v.duration)}
	kept := new(state)
	r.mu.Lock()
	r.verifications = append(r.verifications, kept)
	if len(r.verifications) > maxVerifications {
		i := slices.IndexFunc(r.verifications, func(x *admin.Verification) bool { return x.Outcome != admin.Verifying })
		r.verifications = slices.Delete(r.verifications, i, i+1)
	}
	r.mu.Unlock()
	go func() {
		defer r.release()
		result := r.verify(r.lifetime, v)
		result.Version = state.Version
		level := slog.LevelError
		if result.Outcome == admin.Kept {
			level = slog.LevelInfo
		}
		r.o.Event(level, result.Text)
		r.mu.Lock()
		defer r.mu.Unlock()
		*kept = result
	}()
	return &state
}

func (r *Rollout) verify(ctx context.Context, v *verification) admin.Verification {
	evidence, err := v.rejections, error(nil)
	if len(evidence) == 0 {
		evidence, err = r.watch(ctx, v)
	}
	if err == nil {
		err = r.checkLeader(ctx, v, true)
	}
	switch {
	case err != nil:
		return admin.Verification{Outcome: admin.Unverified,
			Text: fmt.Sprintf("it is unknown whether version %v works, and it was not undone: %v", v.version, err)}
	case len(evidence) == 0:
		return r.conclude(v)
	}
	return r.restore(ctx, v, evidence[:min(len(evidence), maxEvidence)])
}

// conclude returns the outcome of a verification without regressions. They may only be absent because somebody has replaced the change.
func (r *Rollout) conclude(v *verification) admin.Verification {
	lineage := r.lineage(r.o.Specification.Log())
	out := admin.Verification{Outcome: admin.Kept, InForce: lineage.Applied().String(),
		Text: fmt.Sprintf("version %v is verified: no new problem affected clients for %v", v.version, v.duration)}
	list := slices.Concat(v.clients.unobserved(), v.datagrams.unobserved(), v.checks.unobserved)
	for _, c := range v.closed {
		list = append(list, "clients of the removed "+c.name)
	}
	if len(list) > 0 {
		out.NotObserved = slices.Compact(list)
		out.Text += "; not observed: " + phrase.List(out.NotObserved, maxEvidence)
	}
	if err := lineage.CheckInEffect(v.version); err != nil {
		out.Outcome, out.Text = admin.Superseded, fmt.Sprintf("version %v is not verified, because it was replaced: %v", v.version, err)
	}
	return out
}

// watch evaluates the verdict and the clients until it confirms regressions, or the time is up.
func (r *Rollout) watch(ctx context.Context, v *verification) ([]problem.Problem, error) {
	end := time.Now().Add(v.duration)
	for {
		if err := r.checkLeader(ctx, v, false); err != nil {
			return nil, err
		}
		began := time.Now()
		last, overtime := began.After(end), began.After(end.Add(maxOvertime))
		now, err := r.observeAfter(ctx, v, last)
		if err == nil {
			confirmed, open := v.regressions.evaluate(now, began, last)
			failing, pending := v.clients.evaluate(last)
			if len(failing) > 0 { // which the new problems probably explain
				return append(v.regressions.current(now), failing...), nil
			}
			if len(confirmed) > 0 || last && !open && !pending {
				return confirmed, nil
			}
			err = errors.New("new problems keep appearing and disappearing")
		}
		if overtime {
			return nil, err
		}
		if !wakeup.Sleep(ctx, max(evaluateInterval, min(4*time.Since(began), confirmTime))) {
			return nil, errors.New("the director is stopping")
		}
	}
}

// observeAfter samples the clients, and returns the verdict with the problems of new NAT paths, and at last of checks and servers.
func (r *Rollout) observeAfter(ctx context.Context, v *verification, last bool) (*admin.Verdict, error) {
	v.clients.observeAfter(ctx)
	now, err := r.knownVerdict(ctx)
	if err != nil {
		return nil, err
	}
	now.Problems = slices.DeleteFunc(now.Problems, v.clients.replaces)
	if len(v.datagrams.paths) == 0 && (!last || len(v.checks.endpoints) == 0) {
		return now, nil
	}
	traffic, err := r.readCounters(ctx)
	now.Problems = append(now.Problems, v.datagrams.evaluate(traffic)...)
	if last {
		now.Problems = slices.Concat(now.Problems, v.checks.evaluate(traffic, v.began), v.datagrams.findAbsent(ctx, r.o.Absent))
	}
	return now, err
}

// checkLeader returns an error if the director that has ordered the change has failed: the failure may be what harms clients. With
// probe, it does not rely on the gossip, which takes seconds to notice.
func (r *Rollout) checkLeader(ctx context.Context, v *verification, probe bool) error {
	if v.leader.Name == "" || v.leader.Name == r.o.Node.Name() {
		return nil
	}
	m, known := r.o.Node.Member(v.leader.Name)
	alive := known && m.State == cluster.Alive && m.Start == v.leader.Start
	if alive && probe {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		_, err := r.o.Node.Request(ctx, m.Name, gossip.KindPreview, nil)
		_, alive = errors.AsType[*cluster.RemoteError](err) // directors reject previews
	}
	if !alive {
		return fmt.Errorf("director %s has failed or stopped in the meantime", v.leader.Name)
	}
	return nil
}

// restore undoes a change, unless another one has followed. It retries while drains or a handover interfere.
func (r *Rollout) restore(ctx context.Context, v *verification, evidence []problem.Problem) admin.Verification {
	sentences := make([]string, len(evidence))
	for i := range evidence {
		sentences[i] = verdict.Sentence(&evidence[i])
	}
	out := admin.Verification{Outcome: admin.NotRestored, Evidence: evidence, InForce: v.version.String()}
	failed := fmt.Sprintf("version %v has failed its verification (%s)", v.version, strings.Join(sentences, "; "))
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	for {
		done, err := r.undo(ctx, v, history.VerificationFailed+evidence[0].Text)
		refused, _ := errors.AsType[*admin.Error](err)
		switch {
		case err == nil:
			out.Outcome, out.InForce = admin.Restored, done.Version
			out.Text = fmt.Sprintf("%s; the previous specification is restored as version %s", failed, done.Version)
			if !r.awaitRecovery(ctx, v, evidence) {
				out.Text += ", but the problem persists and may have another cause"
			}
			return out
		case errors.Is(err, history.ErrSuperseded) && out.Outcome != admin.Unverified:
			out.Outcome, out.InForce = admin.Superseded, r.lineage(r.o.Specification.Log()).Applied().String()
			out.Text = fmt.Sprintf("%s, and was not undone: %v", failed, err)
			return out
		case refused != nil && refused.Outcome == admin.Unknown:
			out.Outcome, out.InForce = admin.Unverified, ""
		}
		temporary := refused != nil && (refused.Conflict() || refused.Status == http.StatusServiceUnavailable)
		if !temporary || !wakeup.Sleep(ctx, 5*retryDelay) {
			out.Text = fmt.Sprintf("%s, and the restore is not confirmed: %v", failed, err)
			return out
		}
	}
}

// awaitRecovery reports whether the problems of a change disappear after its restore. The next verification would otherwise take them
// for granted.
func (r *Rollout) awaitRecovery(ctx context.Context, v *verification, evidence []problem.Problem) bool {
	ctx, cancel := context.WithTimeout(ctx, min(v.duration, recoveryTimeout))
	defer cancel()
	for {
		now, err := r.o.Verdict(ctx)
		if err == nil && now.State != admin.Undetermined && !v.regressions.persist(now, evidence) {
			return true
		}
		if !wakeup.Sleep(ctx, evaluateInterval) {
			return false
		}
	}
}

// undo restores the version before a change once, and waits until the nodes run it.
func (r *Rollout) undo(ctx context.Context, v *verification, reason string) (*admin.Changed, error) {
	log := r.o.Specification.Log()
	plan, err := r.lineage(log).Undo(v.version)
	if err != nil {
		return nil, err
	}
	head, _ := log.Head()
	targets := r.targets(r.parse(string(plan.Content)))
	out, err := r.submit(ctx, &plan, admin.Change{Who: v.who, What: reason, IfVersion: head.Change.String(), AllowOutage: true})
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		r.await(ctx, targets, out.Version)
	}
	return out, err
}
