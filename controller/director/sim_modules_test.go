package director

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/admission"
)

// simulateModules runs f on three directors. d1 is active, and prepare runs before they start.
func simulateModules(t *testing.T, prepare, f func(*world)) {
	simulate(t, func(w *world) {
		s := &checkedSite{simPool: &simPool{world: w}}
		s.deny(nil)
		w.prober = func(director string) healthcheck.Prober { return siteProber{s, director} }
		prepare(w)
		w.found(threeDirectors, "", spec.DefaultGroup)
		w.must(w.promote("d1", ""))
		time.Sleep(5 * time.Second)
		w.must(w.write("d1", strings.Replace(sourceText("web"), "port: 80", "port: 80, scheduler: wrr", 1)))
		f(w)
	})
}

// keepsHolder fails if the floating address leaves a director within some time.
func (w *world) keepsHolder(name string, d time.Duration) {
	w.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if got := w.holder(); got != name {
			w.t.Fatalf("the holder is %q, want %s", got, name)
		}
	}
}

func TestDirectorWithoutModulesRanksLast(t *testing.T) {
	simulateModules(t, func(w *world) {
		w.host("d1").noIPVS = errors.New("no module")
		w.host("d2").kernel.SetSchedulers("none")
	}, func(w *world) {
		w.until(recovery, "d3 takes over", func() bool { return w.holder() == "d3" })
		w.keepsHolder("d3", 20*time.Second)
		d := w.director("d3")
		got := fmt.Sprint(d.Standings.MissingModules(), d.Standings.Ranking(spec.DefaultGroup, "d3"))
		if got != "map[d1:[ip_vs] d2:[ip_vs_wrr]] [d2 d1]" {
			w.t.Errorf("the missing modules and the successors are %s", got)
		}
		if !w.director("d1").Standings.NeedsIPVS() || w.director("d2").Standings.NeedsIPVS() {
			w.t.Error("only d1 must restart once it has IPVS")
		}
		w.powerOff("d3")
		w.until(recovery, "the best of the others takes over", func() bool { return w.holder() == "d2" })
	})
}

// simFilter enforces lists of clients, unless it has an error.
type simFilter struct{ err error }

func (simFilter) Remove() error            { return nil }
func (simFilter) Changed() <-chan struct{} { return nil }

func (x simFilter) Enforce(f *spec.File, _ []spec.Service) admission.State {
	if !slices.ContainsFunc(f.Spec.Services, func(s spec.Service) bool { return s.Clients.Restricts() }) {
		return admission.State{}
	}
	return admission.State{Lists: x.err, ListsRun: x.err == nil}
}

func TestDirectorThatCannotEnforceListsRanksLast(t *testing.T) {
	simulateModules(t, func(w *world) {
		broken := simFilter{errors.New("no BPF")}
		w.host("d1").filter, w.host("d2").filter, w.host("d3").filter = broken, broken, simFilter{}
	}, func(w *world) {
		w.keepsHolder("d1", 10*time.Second)
		w.must(w.write("d1", strings.Replace(sourceText("web"), "port: 80", "port: 80, clients: {allow: [10.0.0.0/8]}", 1)))
		w.until(recovery, "d3 takes over", func() bool { return w.holder() == "d3" })
		w.keepsHolder("d3", 20*time.Second)
		if got := fmt.Sprint(w.director("d3").Standings.MissingModules()); got != "map[d1:[bpf] d2:[bpf]]" {
			w.t.Errorf("the missing modules are %s", got)
		}
		w.must(w.write("d3", sourceText("web")))
		w.until(recovery, "all rank the same without lists", func() bool { return len(w.director("d3").Standings.MissingModules()) == 0 })
	})
}

func TestLoadedSchedulerEndsTheBackoff(t *testing.T) {
	simulateModules(t, func(w *world) {
		for _, name := range threeDirectors {
			w.host(name).kernel.SetSchedulers("none")
		}
	}, func(w *world) {
		w.keepsHolder("d1", 90*time.Second)
		f, _ := w.director("d3").Specification.InForce()
		c, key := w.director("d3").Controller, f.Spec.Services[0].Key
		if ok, rejection := c.Programmed(key); ok || rejection == nil {
			w.t.Errorf("without the scheduler, Programmed returns %t, %v", ok, rejection)
		}
		if n := w.host("d3").kernel.Modprobes(); n != 1 {
			w.t.Errorf("modprobe has run %d times, want once", n)
		}
		w.host("d3").kernel.SetSchedulers("none", "wrr")
		w.until(2*spec.DefaultReconcileInterval, "d3 serves", func() bool {
			holders, _ := w.holdersOf(sourceVIP)
			return fmt.Sprint(holders) == "[d3]"
		})
		if ok, rejection := c.Programmed(key); !ok || rejection != nil {
			w.t.Errorf("with the scheduler, Programmed returns %t, %v", ok, rejection)
		}
	})
}

func TestNothingMovesIfAllLackIPVS(t *testing.T) {
	simulateModules(t, func(w *world) {
		for _, name := range threeDirectors {
			w.host(name).noIPVS = errors.New("no module")
		}
	}, func(w *world) { w.keepsHolder("d1", 20*time.Second) })
}

func TestStandbyMustTryTheSchedulerBeforeItTakesOver(t *testing.T) {
	simulateModules(t, func(w *world) {
		for _, name := range threeDirectors {
			w.host(name).kernel.SetSchedulers("none", "wrr")
		}
	}, func(w *world) {
		w.keepsHolder("d1", 5*time.Second)
		resume := sync.OnceFunc(w.host("d2").kernel.Block())
		defer resume()
		w.must(w.write("d1", strings.Replace(sourceText("web"), "port: 80", "port: 80, scheduler: mh", 1)))
		w.until(recovery, "d2 learns what d1 lacks", func() bool { return len(w.director("d2").Standings.MissingModules()["d1"]) > 0 })
		w.keepsHolder("d1", 3*claimDelay)
		resume()
		w.keepsHolder("d1", 20*time.Second)
	})
}
