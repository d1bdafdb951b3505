package rolehook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/host/program"
)

// stopTimeout is how long a shutdown waits for a running program, and then for the last one. Both fit into the 30 s that the unit allows.
const stopTimeout = 10 * time.Second

// maxRepairPause limits the pause between runs for repairs. It doubles, because a hook that restarts the network causes the next repair.
const maxRepairPause = time.Minute

var (
	errRetired = errors.New("the hook was changed or removed")
	errStopped = fmt.Errorf("killed after %s, because the director is stopping", stopTimeout)
)

// phase selects one of the programs of a hook.
type phase string

const (
	active  phase = "active"
	standby phase = "standby"
	fault   phase = "fault"
	stop    phase = "stop"
)

// call identifies a run. It includes the epoch, because another director may have been active between two activations of this one.
type call struct {
	phase   phase
	epoch   uint64
	vips    string // only for active, which must act on each new VIP
	repairs uint64 // likewise; see [director.RoleState]
	splits  uint64 // likewise
}

// worker runs one hook for one group, one program at a time.
type worker struct {
	o      *Options
	hook   *notifyconf.Hook
	group  string
	life   context.Context // ends at the shutdown, or when the hook is changed or removed
	retire context.CancelCauseFunc
	done   chan struct{} // closed when run has returned

	repaired    time.Time     // when the hook last ran for a repair; used only by run
	repairPause time.Duration // before it does again; likewise

	mu     sync.Mutex // guards status
	status admin.Hook
}

func newWorker(ctx context.Context, o *Options, h *notifyconf.Hook, group string) *worker {
	w := &worker{o: o, hook: h, group: group, done: make(chan struct{}), status: admin.Hook{Name: h.Name, Group: group}}
	w.life, w.retire = context.WithCancelCause(ctx)
	return w
}

func (w *worker) retired() bool { return errors.Is(context.Cause(w.life), errRetired) }

func (w *worker) snapshot() admin.Hook {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

// callFor returns the run that a role needs.
func (w *worker) callFor(s director.RoleState, stopping bool) call {
	switch {
	case s.Active:
		return call{active, s.Epoch, vipList(s), s.Repairs, s.Splits}
	case stopping && w.hook.Stop != nil:
		return call{phase: stop, epoch: s.Epoch}
	case s.Fault && w.hook.Fault != nil:
		return call{phase: fault, epoch: s.Epoch}
	}
	return call{phase: standby, epoch: s.Epoch}
}

// vipList returns the VIPs of a group, separated by spaces.
func vipList(s director.RoleState) string {
	words := make([]string, len(s.VIPs))
	for i, a := range s.VIPs {
		words[i] = a.String()
	}
	return strings.Join(words, " ")
}

// run runs the hook for each role until the worker is retired or ctx ends.
func (w *worker) run(ctx context.Context) {
	defer close(w.done)
	programs, kill := context.WithCancelCause(context.WithoutCancel(ctx))
	defer kill(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, func() { kill(errStopped) }) })()
	var last call
	var role director.RoleState // of last
	for {
		s, ok := w.awaitNext(last)
		if !ok {
			break
		}
		s, ok = w.paceRepairs(last, s)
		if !ok {
			break
		}
		last, role = w.callFor(s, w.o.Stopping()), s
		w.execute(programs, last, s)
	}
	role.Active, role.Why = false, "the director has stopped"
	final := w.callFor(role, true)
	if w.retired() || last == (call{}) || final == last || final.phase == standby && w.o.KeepsVIPs() {
		return
	}
	limit, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), stopTimeout, errStopped)
	defer cancel()
	w.execute(limit, final, role)
}

// awaitNext waits until the role needs another run than last, or until the hook must be repeated. ok is false if the worker has ended.
func (w *worker) awaitNext(last call) (s director.RoleState, ok bool) {
	pause := w.life
	if w.hook.Every > 0 {
		var cancel context.CancelFunc
		pause, cancel = context.WithTimeout(w.life, w.hook.Every)
		defer cancel()
	}
	if s, ok = w.o.Await(pause, w.group, func(s director.RoleState) bool { return w.callFor(s, w.o.Stopping()) != last }); ok {
		return s, true
	}
	return w.o.Await(w.life, w.group, func(director.RoleState) bool { return true })
}

// paceRepairs delays a run for the role s if only a repair needs it, and another was recent. It returns the role after that.
func (w *worker) paceRepairs(last call, s director.RoleState) (_ director.RoleState, ok bool) {
	otherRole := func(s director.RoleState) bool {
		c := w.callFor(s, w.o.Stopping())
		c.repairs = last.repairs
		return c != last
	}
	if otherRole(s) || w.callFor(s, w.o.Stopping()) == last {
		return s, true
	}
	if time.Since(w.repaired) > 2*maxRepairPause {
		w.repairPause = 0
	}
	pause, cancel := context.WithDeadline(w.life, w.repaired.Add(w.repairPause))
	defer cancel()
	s, ok = w.o.Await(pause, w.group, otherRole)
	if ok {
		return s, true
	}
	w.repaired, w.repairPause = time.Now(), min(max(2*w.repairPause, time.Second), maxRepairPause)
	return w.o.Await(w.life, w.group, func(director.RoleState) bool { return true })
}

// execute runs the program for c, if the hook has one, and records the result.
func (w *worker) execute(ctx context.Context, c call, s director.RoleState) {
	argv := map[phase][]string{active: w.hook.Active, standby: w.hook.Standby, fault: w.hook.Fault, stop: w.hook.Stop}[c.phase]
	w.mu.Lock()
	before := w.status
	w.status.Role, w.status.Running = string(c.phase), argv != nil
	if before.Role != w.status.Role {
		w.status.Error = "" // it was about another role
	}
	w.mu.Unlock()
	if argv == nil {
		return
	}
	err := w.runProgram(ctx, argv, w.environment(c, s))

	w.mu.Lock()
	w.status.Running, w.status.Finished, w.status.Error = false, time.Now(), ""
	if err != nil {
		w.status.Error = err.Error()
		w.status.Failures++
	}
	w.mu.Unlock()
	repeated := before.Error != "" && before.Role == string(c.phase)
	switch {
	case err != nil && !repeated:
		w.o.Report(slog.LevelError, w.group, fmt.Sprintf("role hook %s failed for %s in group %s: %v", w.hook.Name, c.phase, w.group, err))
	case err == nil && repeated:
		w.o.Report(slog.LevelInfo, w.group, fmt.Sprintf("role hook %s succeeded for %s in group %s", w.hook.Name, c.phase, w.group))
	}
}

// environment returns the variables for a run. They have the names that notification scripts receive.
func (w *worker) environment(c call, s director.RoleState) []string {
	state := standby
	if c.phase == active {
		state = active
	}
	return append(slices.Clone(w.o.Environment),
		"DROVER_EVENT_VIPS="+vipList(s),
		"DROVER_EVENT_KIND="+notifyconf.Role,
		"DROVER_EVENT_GROUP="+w.group,
		"DROVER_EVENT_STATE="+string(state),
		"DROVER_EVENT_EPOCH="+strconv.FormatUint(c.epoch, 10),
		"DROVER_EVENT_TEXT="+strings.ReplaceAll(s.Why, "\x00", ""))
}

// runProgram runs a program as the user of the hook. The error contains the exit status and the first line of output.
func (w *worker) runProgram(ctx context.Context, argv, env []string) error {
	cred, err := program.Credential(w.hook.User, true)
	if err != nil {
		return fmt.Errorf("cannot run as %q: %w", w.hook.User, err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, w.hook.Timeout, fmt.Errorf("killed after the timeout of %s", w.hook.Timeout))
	defer cancel()
	cmd := program.New(ctx, cred, env, argv...)
	if err = cmd.Run(); err == nil {
		return nil
	}
	err = cmp.Or(context.Cause(ctx), err)
	if words := cmd.Words(); words != "" {
		return fmt.Errorf("%w: %s", err, words)
	}
	return err
}
