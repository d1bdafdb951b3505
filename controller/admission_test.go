package controller

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/internal/wakeup"
)

// fakeAdmission notes its calls in the journal of a kernel.
type fakeAdmission struct {
	kernel  *kerneltest.Kernel
	changed chan struct{}

	mu    sync.Mutex
	state admission.State
}

func (a *fakeAdmission) Enforce(f *spec.File, leaving []spec.Service) admission.State {
	a.kernel.Note("enforce %d+%d", len(f.Spec.Services), len(leaving))
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state
}

func (a *fakeAdmission) Remove() error            { a.kernel.Note("remove filters"); return nil }
func (a *fakeAdmission) Changed() <-chan struct{} { return a.changed }

func (a *fakeAdmission) set(s admission.State) {
	a.mu.Lock()
	a.state = s
	a.mu.Unlock()
	wakeup.Signal(a.changed)
	time.Sleep(time.Millisecond)
}

const (
	openService = `
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - {address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}
`
	listedService = openService + "  - {address: 192.0.2.10, port: 81, clients: {allow: [10.0.0.0/8]}, real_servers: [10.0.0.11]}\n"
)

func withAdmission(t *testing.T, first admission.State, test func(*world, *fakeAdmission)) {
	fake(t, func(w *world, k *kerneltest.Kernel) {
		a := &fakeAdmission{kernel: k, changed: make(chan struct{}, 1), state: first}
		w.start(listedService, func(o *Options) { o.Admission = a })
		test(w, a)
	})
}

func serverCounts(w *world) (out []int) {
	for _, s := range w.table().Services {
		out = append(out, len(s.Servers))
	}
	return out
}

func TestServiceIsClosedWhileItsListIsNotInForce(t *testing.T) {
	broken := admission.State{Lists: errors.New("no BPF"), Bans: errors.New("no BPF")}
	withAdmission(t, broken, func(w *world, a *fakeAdmission) {
		for _, row := range []struct {
			state   admission.State
			servers string
		}{{broken, "[1 0]"}, {admission.State{ListsRun: true, Bans: broken.Bans}, "[1 1]"}, {broken, "[1 0]"}} {
			a.set(row.state)
			closed, problems := row.state.Lists != nil, w.status().Problems
			reported := len(problems) == 1 && problems[0].Code == directorstatus.ListsUnenforced && problems[0].Outage
			if got := fmt.Sprint(serverCounts(w)); got != row.servers || reported != closed {
				t.Errorf("%+v: the services have %s servers, and the problems are %v", row.state, got, problems)
			}
			if (len(w.c.UnenforcedLists()) == 1) != closed || w.c.EnforcesLists() == closed {
				t.Errorf("%+v: the ranking gets %v", row.state, w.c.UnenforcedLists())
			}
		}
	})
}

func TestListsPrecedeAndOutlastTheirService(t *testing.T) {
	withAdmission(t, admission.State{ListsRun: true}, func(w *world, a *fakeAdmission) {
		if first := a.kernel.Journal()[0]; first != "enforce 2+0" {
			t.Errorf("the first step is %s", first)
		}
		if err := w.c.SetFile(w.t.Context(), w.file(openService), "test.yaml"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(w.interval + time.Second)
		steps := a.kernel.Journal()
		if got := strings.Join(steps, "\n"); steps[0] != "enforce 1+1" || !strings.Contains(got, "enforce 1+0") {
			t.Errorf("got\n%s", got)
		}
	})
}

func TestRefusalServiceOnlyExistsInAFlood(t *testing.T) {
	withAdmission(t, admission.State{}, func(w *world, a *fakeAdmission) {
		a.set(admission.State{Armed: true})
		services := w.table().Services
		if last := services[len(services)-1]; last.FWMark != spec.RefusalMark(spec.DefaultCheckMark) || len(last.Servers) > 0 {
			t.Errorf("the last service is %+v", last)
		}
		a.set(admission.State{})
		if got := fmt.Sprint(serverCounts(w)); got != "[1 1]" {
			t.Errorf("afterwards, the services have %s servers", got)
		}
	})
}
