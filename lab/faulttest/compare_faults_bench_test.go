//go:build kernel && bench

package faulttest

import (
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest/apptest"
)

// scope is what a disturbance affects.
type scope int

const (
	applicationScope scope = iota
	hostScope              // the host of a server, with its link
	nameScope              // the name of a server, and possibly its application
	siteScope
)

// disturbance is a fault or routine work.
type disturbance struct {
	name  string
	scope scope
	brief bool // it is over when begin returns
	// begin starts it, and returns its repair. victim is nil with siteScope.
	begin func(s *trialSite, victim *server) (repair func())
}

func applicationFault(name string, f apptest.Fault) *disturbance {
	return &disturbance{name: name, begin: func(_ *trialSite, v *server) func() { return v.app.Inject(f) }}
}

// The faults of an application.
var (
	portCloses   = &disturbance{name: "port-closes", begin: func(_ *trialSite, v *server) func() { return v.suspend() }}
	appHangs     = applicationFault("application-hangs", apptest.Hanging)
	pageFails    = applicationFault("page-fails", apptest.PageFailing)
	pageIsSlow   = applicationFault("page-is-slow", apptest.PageSlow)
	requestsFail = applicationFault("requests-fail", apptest.Failing)
	requestsDrop = applicationFault("requests-are-dropped", apptest.Dropping)
	requestsLag  = applicationFault("requests-are-slow", apptest.Slowed)
	appFails     = together("application-fails", applicationScope, pageFails, requestsFail)
	workersDie   = applicationFault("slow-requests-kill-workers", apptest.KillingSlow)
)

// The faults of a server's host.
var (
	linkDrops = &disturbance{name: "link-drops-packets", scope: hostScope, begin: func(s *trialSite, v *server) func() {
		return s.begin(func() { s.drop(100, v.host) })
	}}
	powerFails = &disturbance{name: "server-loses-power", scope: hostScope, begin: func(s *trialSite, v *server) func() {
		s.halt(v.host)
		return func() { s.restorePower(v.host) }
	}}
)

// The faults after which no director may have the VIP.
var (
	majorityIsLost = &disturbance{name: "majority-is-lost", scope: siteScope, begin: func(s *trialSite, _ *server) func() {
		return s.begin(func() { s.blockCluster(s.directors()...) })
	}}
	// A required tracker fails on all directors.
	uplinksFail = &disturbance{name: "uplinks-fail", scope: siteScope, begin: func(s *trialSite, _ *server) func() {
		return s.begin(func() {
			for _, h := range s.directors() {
				filetest.Write(s.t, h.path("no-uplink"), "")
				s.repairs = append(s.repairs, func() { s.must(os.Remove(h.path("no-uplink"))) })
			}
		})
	}}
)

func nameFault(name string, code int) *disturbance {
	return &disturbance{name: name, scope: nameScope, begin: func(s *trialSite, v *server) func() { return s.names.fail(v.name, code) }}
}

// The faults of a server's name. A container's name only exists while it runs.
var (
	nameIsMissing   = nameFault("name-is-missing", dns.RcodeNameError)
	nameServerFails = nameFault("name-server-fails", dns.RcodeServerFailure)
	nameServerHangs = nameFault("name-server-hangs", noResponse)
	containerStops  = together("container-stops", nameScope, nameIsMissing, portCloses)
	// Another application gets the address of a stopped container.
	addressIsReused = together("address-is-reused", nameScope, containerStops, &disturbance{begin: (*trialSite).reuseAddress})
)

// together returns a disturbance that consists of others. They end in the reverse order.
func together(name string, sc scope, parts ...*disturbance) *disturbance {
	return &disturbance{name: name, scope: sc, begin: func(s *trialSite, v *server) func() {
		var repairs []func()
		for _, part := range parts {
			repairs = append(repairs, part.begin(s, v))
		}
		return func() {
			for _, repair := range slices.Backward(repairs) {
				repair()
			}
		}
	}}
}

// reuseAddress starts another application on the port of a stopped server, after a few seconds.
func (s *trialSite) reuseAddress(v *server) (repair func()) {
	const delay = 6 * time.Second
	other, ended := apptest.New(apptest.Config{Name: "another application", Workers: workers}), false
	s.agenda.add(delay, func() {
		if !ended {
			other.Start(v.listen())
		}
	})
	s.t.Cleanup(other.Stop)
	return func() {
		ended = true
		other.Stop()
	}
}

// tableRows returns rows of the table of events. Their repair also starts what they have stopped.
func tableRows(names ...string) (list []*disturbance) {
	table := slices.Concat(plannedEvents, siteEvents)
	for _, name := range names {
		row := table[slices.IndexFunc(table, func(e event) bool { return e.name == name })]
		list = append(list, &disturbance{name: name, scope: siteScope, brief: row.brief, begin: func(s *trialSite, _ *server) func() {
			before := len(s.halted)
			undo := s.begin(func() { row.inject(s.site) })
			halted := slices.Clone(s.halted[before:])
			return func() {
				undo()
				s.restorePower(halted...)
				s.startDaemons(slices.DeleteFunc(slices.Clone(s.members), func(h *host) bool { return slices.Contains(s.halted, h) })...)
			}
		}})
	}
	return list
}

func routineWork(name string, work func(*trialSite)) *disturbance {
	return &disturbance{name: name, scope: siteScope, brief: true, begin: func(s *trialSite, _ *server) func() {
		work(s)
		return func() {}
	}}
}

// The routine work on a distributor.
var (
	distributorRoutine = []*disturbance{distributorReload, distributorUpgrade, routineWork("deployment", (*trialSite).deployBehindDistributor)}
	distributorReload  = routineWork("reload", (*trialSite).removeServerByReload)
	distributorUpgrade = routineWork("upgrade", func(s *trialSite) {
		s.active.signal(syscall.SIGUSR2)
		s.active.daemon = nil // its successor is no child of the test
		s.t.Cleanup(func() { s.killDaemons(s.active) })
	})
)

// removeServerByReload ends with another application at the server's address, so that clients notice a reload without effect.
func (s *trialSite) removeServerByReload() {
	w := s.workloads[0]
	v := w.servers[0]
	v.removed = true
	w.cell.site.configure(s)
	reloadDaemons(s.active)
	time.Sleep(apptest.SlowWork)
	v.suspend()
	s.reuseAddress(v)
}

func (s *trialSite) deployBehindDistributor() {
	w := s.workloads[0]
	for _, v := range w.servers {
		s.active.insist("server", "drain", w.name, v.address())
		time.Sleep(apptest.SlowWork)
		resume := v.suspend()
		time.Sleep(3 * time.Second)
		resume()
		s.active.insist("server", "undrain", w.name, v.address())
		time.Sleep(5 * time.Second)
	}
}
