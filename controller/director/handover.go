package director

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

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/wakeup"
)

// handoverTimeout limits the duration of a handover.
const handoverTimeout = 5 * time.Second

// handoverLimit returns handoverTimeout with the extension for many VIPs.
func (r *Roles) handoverLimit() time.Duration { return handoverTimeout + r.moveTime() }

func (r *Roles) lateError() error { return fmt.Errorf("not done after %s", r.handoverLimit()) }

// Handover makes another director or this one active, as requested by h, and returns once it is.
func (r *Roles) Handover(ctx context.Context, h gossip.Handover) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.handoverLimit(), r.lateError())
	defer cancel()
	groups, err := r.selectGroups(h.Group)
	if err != nil {
		return err
	}
	if directors := r.peers.Membership().Directors; h.To != "" && !slices.Contains(directors, h.To) {
		return admin.Refuse(http.StatusNotFound, "%q is not a director of this cluster: the directors are %s", h.To,
			strings.Join(directors, ", "))
	}
	var errs []error
	for _, g := range groups {
		st, err := r.election.Status(ctx, g)
		if err := cmp.Or(context.Cause(ctx), err); err != nil {
			return errors.Join(append(errs, fmt.Errorf("group %s was not handed over: %w", g, err))...)
		}
		errs = append(errs, r.handOver(ctx, h, &st, g))
	}
	return errors.Join(errs...)
}

// selectGroups returns the group that a request names, or all if it names none.
func (r *Roles) selectGroups(name string) ([]string, error) {
	switch {
	case name == "":
		return r.o.Groups, nil
	case r.groups[name] == nil:
		return nil, admin.Refuse(http.StatusNotFound, "there is no group %q: the groups are %s", name, strings.Join(r.o.Groups, ", "))
	}
	return []string{name}, nil
}

// handOver carries out a handover for one group.
func (r *Roles) handOver(ctx context.Context, h gossip.Handover, st *election.Status, group string) error {
	step, target, err := nextStep(&h, st, r.o.Name, group, r.peers.NoSuccessor(group))
	if err != nil {
		return err
	}
	switch step {
	case takeOver:
		if err := r.promote(ctx, group, h.Force); err != nil {
			return err
		}
	case stepDown:
		if err := r.election.StepDown(ctx, group, r.namedSuccessor(group)); err != nil {
			return err
		}
		return stillPossible(r.await(ctx, group, election.Standby))
	case askOther:
		if err := r.forward(ctx, target, gossip.Handover{Group: group, To: h.To, Why: h.Why, Force: h.Force}); err != nil {
			return err
		}
		r.awaitHolder(ctx, group, st.Holder)
	case noStep:
	}
	if now, _, _ := r.Of(group); h.Force && h.To == r.o.Name && now.Role == election.Active {
		r.forced(ctx, now)
	}
	return nil
}

// promote makes this director active for a group. It repeats the request, which can be lost or arrive during another handover.
func (r *Roles) promote(ctx context.Context, group string, force bool) error {
	for {
		if err := r.election.Promote(ctx, group, force); err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(ctx, max(r.o.Lease, time.Second))
		err := r.await(attempt, group, election.Active)
		cancel()
		if err != nil && ctx.Err() == nil {
			continue
		}
		st, _ := r.election.Status(context.WithoutCancel(ctx), group)
		if !st.Eligible || st.Blocked || st.Lacks != (election.Version{}) && !force {
			return err
		}
		return stillPossible(err) // the election pursues the request for a few more leases
	}
}

// stillPossible marks the error of a handover that has not been refused, but was not done in time. It returns nil for nil.
func stillPossible(err error) error {
	if err == nil {
		return nil
	}
	return &admin.Error{Status: http.StatusServiceUnavailable, Outcome: admin.Unknown,
		Text: err.Error() + "; the handover can still happen, and drover status shows the active director"}
}

// holderTimeout limits the wait until the election reports the new active director, which can be later than that director's reply.
const holderTimeout = time.Second

// awaitHolder waits until this director knows the successor of the last active director of a group, so that its status is up to date when
// the handover request returns.
func (r *Roles) awaitHolder(ctx context.Context, group, last string) {
	ctx, cancel := context.WithTimeout(ctx, holderTimeout)
	defer cancel()
	for {
		if st, err := r.election.Status(ctx, group); err != nil || st.Holder != "" && st.Holder != last || st.Role == election.Active {
			return
		}
		if !wakeup.Sleep(ctx, 10*time.Millisecond) { // the election does not report role changes of other directors
			return
		}
	}
}

// handoverStep is the action of a director for a handover request.
type handoverStep uint8

const (
	noStep   handoverStep = iota // nothing to do
	takeOver                     // this director becomes active
	stepDown                     // this director gives up the group, and the best successor gets it
	askOther                     // another director carries out the request
)

// nextStep returns the action of self for a handover of a group, and for askOther also the director to ask. noSuccessor is the reason why
// no other director could take over the group; "" if one could.
func nextStep(h *gossip.Handover, st *election.Status, self, group, noSuccessor string) (step handoverStep, target string, err error) {
	active := st.Role == election.Active
	switch {
	case h.To == self && active && !st.Alone:
		return noStep, "", nil
	case h.To == self && !st.Eligible:
		return noStep, "", fmt.Errorf("%s is not eligible for group %s (%s)", self, group, st.Ineligible)
	case h.To == self:
		return takeOver, "", nil
	case h.Forwarded && !active:
		return noStep, "", fmt.Errorf("%s is no longer the active director of group %s", self, group)
	case h.To != "":
		return askOther, h.To, nil
	case active && noSuccessor != "":
		return noStep, "", fmt.Errorf("%s; to leave the group without a director, stop this one, or run: drover maintenance --force on", noSuccessor)
	case active:
		return stepDown, "", nil
	case st.Holder == "" || st.Holder == self:
		return noStep, "", fmt.Errorf("no director is active for group %s", group)
	}
	return askOther, st.Holder, nil
}

// responseTime is left for the response to a forwarded handover.
const responseTime = 250 * time.Millisecond

// handoverCall has an empty response, or the text of an error with an unknown outcome.
const handoverCall = gossip.Call[gossip.Handover, []byte](gossip.KindHandover)

// forward sends a handover request to another director.
func (r *Roles) forward(ctx context.Context, node string, h gossip.Handover) error {
	if x, ok := r.node.Member(node); !ok || x.State != cluster.Alive {
		state := "was never seen by " + r.o.Name
		if ok {
			state = fmt.Sprintf("is %s since %s", x.State, x.Since.UTC().Format(time.DateTime+" MST"))
		}
		return fmt.Errorf("director %s %s", node, state)
	}
	b, err := handoverCall.Ask(ctx, r.node, node, h)
	if remote, ok := errors.AsType[*cluster.RemoteError](err); ok {
		return errors.New(remote.Text) // the errors of serveHandover name the director that they are about
	}
	if len(b) > 0 {
		return &admin.Error{Status: http.StatusServiceUnavailable, Outcome: admin.Unknown, Text: string(b)}
	}
	if ctx.Err() != nil {
		return stillPossible(err)
	}
	return err
}

// serveHandover carries out a handover for another director.
func (r *Roles) serveHandover(ctx context.Context, from string, h gossip.Handover) ([]byte, error) {
	if err := r.peers.Admit(from); err != nil {
		return nil, fmt.Errorf("%s rejects the handover: %w", r.o.Name, err)
	}
	h.Forwarded = true
	r.events.add(slog.LevelInfo, "handover", "forwarded by %s: %s", from, h.Why)
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, deadline.Add(-responseTime), r.lateError())
		defer cancel()
	}
	err := r.Handover(ctx, h)
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Outcome == admin.Unknown {
		return []byte(e.Text), nil
	}
	return nil, err
}
