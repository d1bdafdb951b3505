package rolehook

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// fixture is a runner whose role the test sets. Its programs append a line to a file.
type fixture struct {
	*Runner
	t        *testing.T
	dir      string
	stop     func()
	stopping atomic.Bool
	keeps    atomic.Bool

	mu      sync.Mutex // guards what follows
	role    director.RoleState
	changed chan struct{}
	reports []string
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, dir: t.TempDir(), changed: make(chan struct{})}
	filetest.Write(t, filepath.Join(f.dir, "calls"), "")
	f.Runner = New(Options{Groups: []string{"a", "b"}, Await: f.await, Stopping: f.stopping.Load, KeepsVIPs: f.keeps.Load,
		Environment: []string{"DIR=" + f.dir},
		Report: func(_ slog.Level, _, text string) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.reports = append(f.reports, text)
		}})
	f.stop = runtest.Start(t, f.Run)
	return f
}

func (f *fixture) await(ctx context.Context, _ string, accept func(director.RoleState) bool) (director.RoleState, bool) {
	for ctx.Err() == nil {
		f.mu.Lock()
		s, changed := f.role, f.changed
		f.mu.Unlock()
		if accept(s) {
			return s, true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return director.RoleState{}, false
}

func (f *fixture) setRole(s director.RoleState) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.role = s
	close(f.changed)
	f.changed = make(chan struct{})
}

// record returns a program that records a word, and then runs a shell command.
func record(word, then string) []string {
	return []string{"/bin/sh", "-c", `cd "$DIR"; echo ` + word + ` >>calls; ` + then}
}

// hook returns a hook for group a that records the role and the epoch.
func (f *fixture) hook(then string) notifyconf.Hook {
	u, err := user.Current()
	if err != nil {
		f.t.Fatal(err)
	}
	argv := record("$DROVER_EVENT_STATE$DROVER_EVENT_EPOCH", then)
	return notifyconf.Hook{Name: "h", Groups: []string{"a"}, User: u.Username, Timeout: time.Minute, Active: argv, Standby: argv}
}

func (f *fixture) calls() string {
	return strings.Join(strings.Fields(filetest.Read(f.t, filepath.Join(f.dir, "calls"))), " ")
}

func (f *fixture) awaitCalls(want string) {
	f.t.Helper()
	polltest.Until(f.t, "the calls are "+want, func() bool { return f.calls() == want })
}

// finish stops the runner, and checks all calls and reports.
func (f *fixture) finish(calls string, reports ...string) {
	f.t.Helper()
	f.stop()
	if got := f.calls(); got != calls {
		f.t.Errorf("calls: %s, want %s", got, calls)
	}
	if got, want := strings.Join(f.reports, "\n"), strings.Join(reports, "\n"); got != want {
		f.t.Errorf("reports:\n%s\nwant:\n%s", got, want)
	}
}

const blockUntilReleased = "until [ -e released ]; do sleep 0.01; done"

func (f *fixture) release() { filetest.Write(f.t, filepath.Join(f.dir, "released"), "") }

func TestFailureIsReportedAndNotRetried(t *testing.T) {
	f := newFixture(t)
	f.Set([]notifyconf.Hook{f.hook(`[ $DROVER_EVENT_STATE = standby ] || { echo no token; exit 3; }`)})
	f.awaitCalls("standby0")
	f.setRole(director.RoleState{Active: true, Epoch: 1})
	polltest.Until(t, "the status has the error", func() bool { return f.Status()[0].Error == "exit status 3: no token" })
	f.setRole(director.RoleState{Epoch: 1})
	f.awaitCalls("standby0 active1 standby1")
	f.finish("standby0 active1 standby1", "role hook h failed for active in group a: exit status 3: no token")
	if s := f.Status()[0]; s.Error != "" || s.Failures != 1 || s.Role != "standby" {
		t.Errorf("status: %+v", s)
	}
}

func TestNewerRoleReplacesWaitingOne(t *testing.T) {
	for want, last := range map[string]director.RoleState{
		"active1 standby3":         {Epoch: 3},
		"active1 active5 standby5": {Active: true, Epoch: 5}, // another director was active in between
	} {
		f := newFixture(t)
		f.setRole(director.RoleState{Active: true, Epoch: 1})
		f.Set([]notifyconf.Hook{f.hook(blockUntilReleased)})
		f.awaitCalls("active1")
		f.setRole(director.RoleState{Epoch: 1})
		f.setRole(director.RoleState{Active: true, Epoch: 3})
		f.setRole(last)
		f.release()
		f.awaitCalls(strings.TrimSuffix(want, " standby5"))
		f.finish(want)
	}
}

func TestNewVIPRepeatsActive(t *testing.T) {
	f := newFixture(t)
	h := f.hook("")
	h.Active = record("active $DROVER_EVENT_VIPS", "")
	role := director.RoleState{Active: true, Epoch: 1, VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
	f.setRole(role)
	f.Set([]notifyconf.Hook{h})
	f.awaitCalls("active 192.0.2.1")
	role.VIPs = append(role.VIPs, netip.MustParseAddr("192.0.2.2"))
	f.setRole(role)
	f.awaitCalls("active 192.0.2.1 active 192.0.2.1 192.0.2.2")
	f.finish("active 192.0.2.1 active 192.0.2.1 192.0.2.2 standby1")
}

func TestFaultAndStop(t *testing.T) {
	f := newFixture(t)
	h := f.hook("")
	h.Fault, h.Stop = record("fault-$DROVER_EVENT_STATE", ""), record("stop", "")
	f.Set([]notifyconf.Hook{h})
	f.awaitCalls("standby0")
	f.setRole(director.RoleState{Fault: true})
	f.awaitCalls("standby0 fault-standby")
	f.setRole(director.RoleState{Active: true, Epoch: 1})
	f.awaitCalls("standby0 fault-standby active1")
	f.stopping.Store(true)
	f.setRole(director.RoleState{Epoch: 1})
	f.awaitCalls("standby0 fault-standby active1 stop")
	f.finish("standby0 fault-standby active1 stop")
}

func TestNoStandbyIfTheVIPsStay(t *testing.T) {
	f := newFixture(t)
	f.keeps.Store(true)
	f.setRole(director.RoleState{Active: true, Epoch: 1})
	f.Set([]notifyconf.Hook{f.hook("")})
	f.awaitCalls("active1")
	f.finish("active1")
}

func TestEveryRepeatsTheCurrentRole(t *testing.T) {
	f := newFixture(t)
	h := f.hook("[ $(wc -l <calls) -gt 2 ]")
	h.Every, h.Standby = time.Millisecond, nil
	f.setRole(director.RoleState{Active: true, Epoch: 1})
	f.Set([]notifyconf.Hook{h})
	polltest.Until(t, "the hook was repeated", func() bool { return strings.Count(f.calls(), "active1") > 3 })
	f.setRole(director.RoleState{Epoch: 1})
	polltest.Until(t, "the hook is standby", func() bool { return f.Status()[0].Role == "standby" })
	f.finish(f.calls(), "role hook h failed for active in group a: exit status 1", "role hook h succeeded for active in group a")
}

func TestTimeout(t *testing.T) {
	f := newFixture(t)
	h := f.hook("")
	h.Timeout, h.Standby = 100*time.Millisecond, []string{"/bin/sleep", "1000"}
	f.Set([]notifyconf.Hook{h})
	polltest.Until(t, "the hook has failed", func() bool { s := f.Status(); return len(s) == 1 && s[0].Failures == 1 })
	f.finish("", "role hook h failed for standby in group a: killed after the timeout of 100ms")
}

// A reload does not repeat an unchanged hook. A changed one runs with the current role after the old program has ended.
func TestReload(t *testing.T) {
	f := newFixture(t)
	slow := f.hook(blockUntilReleased + "; echo done >>calls")
	f.Set([]notifyconf.Hook{slow})
	f.awaitCalls("standby0")
	changed, other := f.hook(""), f.hook("")
	changed.Standby = record("changed", "")
	other.Name, other.Groups, other.Standby = "other", []string{"b"}, record("other-$DROVER_EVENT_GROUP", "")
	f.Set([]notifyconf.Hook{changed, other})
	f.awaitCalls("standby0 other-b")
	f.release()
	f.awaitCalls("standby0 other-b done changed")
	f.Set([]notifyconf.Hook{changed})
	polltest.Until(t, "the other hook is removed", func() bool { return len(f.Status()) == 1 })
	f.finish("standby0 other-b done changed")
}

func TestRunsAsItsUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to become another user")
	}
	f := newFixture(t)
	f.Set([]notifyconf.Hook{{Name: "h", User: "nobody", Timeout: time.Minute, Standby: []string{"/bin/sh", "-c", "id -un; exit 1"}}})
	polltest.Until(t, "the hook has run for both groups", func() bool {
		s := f.Status()
		return len(s) == 2 && s[0].Error == "exit status 1: nobody" && s[1].Error == s[0].Error
	})
}
