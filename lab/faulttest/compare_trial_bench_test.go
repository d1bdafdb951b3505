//go:build kernel && bench

package faulttest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	// warmUp lets the directors synchronise the first connections, and the clients fill the distributor's pools of connections.
	warmUp = 4 * time.Second
	// stagger is the time between the events of two workloads.
	stagger = 37 * time.Millisecond
)

// trialSite is a [comparedSite] that runs one side, with a workload for each of some cells.
type trialSite struct {
	*site
	side       side
	workloads  []*workload
	pager      *alertmanager // or nil
	recipients *recipients   // likewise
	names      *nameServer   // only for a distributor
	agenda     agenda

	files   map[string]string // see runResult
	desired string            // the specification
}

// newTrialSite returns a site that is ready for clients.
func newTrialSite(t testing.TB, sd side, cells []*cell) *trialSite {
	kind := cells[0].site
	s := &trialSite{side: sd, files: map[string]string{}}
	s.site = layOutSite(t, kind.kind, shape{release: sd.programs, extraServers: extraHosts(cells), defaultTCP: true})
	for i, x := range cells {
		s.workloads = append(s.workloads, s.newWorkload(i, x))
	}
	s.startApp = s.startServers
	for _, h := range s.machines {
		s.powerOn(h)
	}
	t.Cleanup(s.shutDown)
	s.addCrowdAddresses()
	if s.distributes {
		s.active, s.names = s.machines[0], startNameServer(s.machines[0], s.workloads)
	} else {
		s.watchARP(vip, 500*time.Millisecond)
	}
	if kind.paged && cells[0].needsWholeSite() {
		s.startPager()
	}
	kind.configure(s)
	s.startDaemons(s.members...)
	s.awaitService()
	return s
}

func (s *trialSite) startPager() {
	s.pager = startAlertmanager(s.cluster, s.side.files, shortGroupInterval)
	if s.pager == nil {
		if !*mayOmit {
			s.t.Fatalf("the manual in %s has no script for Alertmanager", s.side.files)
		}
		fmt.Printf("compare: omitted: alerts, because the manual in %s has no script for Alertmanager\n", s.side.files)
		return
	}
	s.files["drover-alertmanager"], s.files["alertmanager.yml"] = s.pager.script, s.pager.config
	s.recipients = startRecipients(s.cluster)
}

func (s *trialSite) awaitService() {
	if s.distributes {
		s.active.awaitReady()
		return
	}
	s.apply(s.desired)
	s.await("the active director", func(ctx context.Context) error {
		if err := s.findRoles(); err != nil || floats(s.kind) {
			return err
		}
		t, err := s.active.table(ctx)
		for _, w := range s.workloads {
			if len(t.weights(w.port)) < len(w.servers) {
				return fmt.Errorf("%s only uses %v for %s (%v)", s.active, t.weights(w.port), w.name, err)
			}
		}
		return nil
	})
	s.await("a healthy site", s.checkHealthy)
	if servers := s.workloads[0].servers; siteLayouts[s.kind].shared || floats(s.kind) { // the second server is on the active director
		if servers[0].host.nodes[0] == s.active {
			servers[0], servers[1] = servers[1], servers[0]
		}
	}
}

// startServers starts the servers on a host, as far as no fault keeps them stopped.
func (s *trialSite) startServers(h *host) io.Closer {
	var running hostServers
	for _, w := range s.workloads {
		for _, v := range w.servers {
			if v.host == h {
				running = append(running, v)
				v.setHostRunning(true)
			}
		}
	}
	h.listeners = append(h.listeners, running)
	return running
}

// play runs the events of all workloads. The seed determines their phase relative to the timers of the site.
func (s *trialSite) play(seed uint64) *runResult {
	var running []*visitors
	for _, w := range s.workloads {
		running = append(running, s.startVisitors(w))
	}
	phase := time.Duration(rand.New(rand.NewPCG(seed, 0)).Int64N(int64(2 * time.Second)))
	for i, w := range s.workloads {
		s.agenda.add(warmUp+phase+time.Duration(i)*stagger, func() { s.beginEvent(w, running[i]) })
	}
	s.agenda.run()
	done := &runResult{results: map[*cell]result{}, files: s.files}
	for i, w := range s.workloads {
		r := running[i].wait()
		if s.pager != nil { // the site has no other workload
			s.repairAll(w)
			s.pager.measure(r, w, running[i].outages())
			s.recipients.measure(r, s.directors(), w.losses)
		}
		done.results[w.cell] = r
		s.t.Logf("result: %s: %s", w.cell, r)
	}
	for _, h := range s.members {
		h.checkAlive()
	}
	return done
}

// repairAll ends the faults that have remained, and gives the recipients time to learn of that, unless they never got a message.
func (s *trialSite) repairAll(w *workload) {
	s.log.logf("fault", "%s: all is repaired", w.name)
	for _, repair := range w.repairs {
		repair()
	}
	if len(w.repairs) > 0 || s.recipients.hasMessages() {
		time.Sleep(pagerLimit)
	}
}

// beginEvent schedules the steps of a workload's cell, and the end of its clients.
func (s *trialSite) beginEvent(w *workload, clients *visitors) {
	if err := clients.checkServed(); err != nil {
		s.t.Fatalf("%s: before its event, %v", w.cell, err)
	}
	w.began = s.log.now()
	for i, st := range w.cell.steps {
		if w.cell.mustPage(i) {
			w.losses = append(w.losses, w.began+st.at)
		}
		s.agenda.add(st.at, func() { s.beginStep(w, st) })
	}
	s.agenda.add(0, func() { s.agenda.add(w.cell.duration(), clients.stop) }) // after routine work that takes time
}

func (s *trialSite) beginStep(w *workload, st step) {
	s.log.logf("fault", "%s: %s begins for the servers %v", w.name, st.name, st.victims)
	var repairs []func()
	if st.scope == siteScope {
		repairs = append(repairs, st.begin(s, nil))
	}
	for _, i := range st.victims {
		repairs = append(repairs, st.begin(s, w.servers[i]))
	}
	if st.length == forGood {
		w.repairs = append(w.repairs, repairs...)
		return
	}
	s.agenda.add(st.length, func() {
		s.log.logf("fault", "%s: %s ends", w.name, st.name)
		for _, repair := range repairs {
			repair()
		}
	})
}

// agenda runs functions at their times, one after the other, in the goroutine of the test.
type agenda struct{ entries []agendaEntry }

type agendaEntry struct {
	at  time.Time
	run func()
}

func (a *agenda) add(after time.Duration, run func()) {
	a.entries = append(a.entries, agendaEntry{time.Now().Add(after), run})
	slices.SortStableFunc(a.entries, func(x, y agendaEntry) int { return x.at.Compare(y.at) })
}

// run returns when nothing is left.
func (a *agenda) run() {
	for len(a.entries) > 0 {
		next := a.entries[0]
		a.entries = a.entries[1:]
		time.Sleep(time.Until(next.at))
		next.run()
	}
}
