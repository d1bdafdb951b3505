package controller

import (
	"maps"
	"slices"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// Admission refuses clients before they reach the table; [admission.Enforcer] implements it.
type Admission interface {
	Enforce(f *spec.File, leaving []spec.Service) admission.State
	Remove() error
	// Changed receives a value when Enforce would return another state.
	Changed() <-chan struct{}
}

type noAdmission struct{}

func (noAdmission) Enforce(*spec.File, []spec.Service) admission.State { return admission.State{} }
func (noAdmission) Remove() error                                      { return nil }
func (noAdmission) Changed() <-chan struct{}                           { return nil }

// clientLists keeps the table from serving a client that the lists of a service refuse.
type clientLists struct {
	state admission.State
	// restricted has the services with lists that are in the file, or still in the kernel.
	restricted map[ipvs.Key]spec.Service
}

// enforce puts the lists of f into force, and reports whether the desired table changes. have is the table in the kernel. While the
// specification is unknown, the filters of a predecessor stay, like its table.
func (l *clientLists) enforce(a Admission, f *spec.File, have plan.State) (changed bool) {
	if f.Unknown {
		return false
	}
	gone, next := maps.Clone(l.restricted), make(map[ipvs.Key]spec.Service)
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		delete(gone, s.Key)
		if s.Clients.Restricts() {
			next[s.Key] = *s
		}
	}
	var leaving []spec.Service
	for _, k := range slices.SortedFunc(maps.Keys(gone), ipvs.Key.Compare) {
		if have.Find(k) != nil {
			next[k], leaving = gone[k], append(leaving, gone[k])
		}
	}
	old := l.state
	l.restricted, l.state = next, a.Enforce(f, leaving)
	return (old.Lists == nil) != (l.state.Lists == nil) || old.Armed != l.state.Armed
}

// unenforced returns the services whose lists are not in force.
func (l *clientLists) unenforced() []ipvs.Key {
	if l.state.Lists == nil {
		return nil
	}
	return slices.SortedFunc(maps.Keys(l.restricted), ipvs.Key.Compare)
}

// close removes the real servers of those services from want, and returns it. The services stay, because their packets would otherwise
// reach the programs of this host.
func (l *clientLists) close(want plan.State) plan.State {
	for _, k := range l.unenforced() {
		if s := want.Find(k); s != nil {
			s.Servers = nil
		}
	}
	return want
}

// addRefusal adds the services that refuse new flows in a flood to the private ones, while they may be needed.
func (l *clientLists) addRefusal(private plan.State, f *spec.File) plan.State {
	if !l.state.Armed {
		return private
	}
	services := slices.Clone(private.Services)
	for _, family := range []ipvs.Family{ipvs.IPv4, ipvs.IPv6} {
		if slices.ContainsFunc(f.Spec.Services, func(s spec.Service) bool { return s.Family == family }) {
			key := ipvs.Key{Family: family, FWMark: spec.RefusalMark(f.Director.CheckMark)}
			services = append(services, plan.Service{Service: ipvs.Service{Key: key, Scheduler: "rr", Netmask: uint8(family.Bits())}})
		}
	}
	return plan.NewState(services)
}

func (l *clientLists) problems() (out []directorstatus.Problem) {
	for _, k := range l.unenforced() {
		out = append(out, directorstatus.Problem{Code: directorstatus.ListsUnenforced, Service: l.restricted[k].Name, Outage: true,
			Text: "it is closed, because its list of clients cannot be enforced: " + l.state.Lists.Error(),
			Fix:  "run drover doctor, which checks the kernel's support for BPF filters"})
	}
	return out
}

// UnenforcedLists returns the services that this director does not serve because it cannot enforce their lists of clients. The caller must
// not modify the result. [Controller.SchedulersChanged] also reports its changes.
func (c *Controller) UnenforcedLists() []ipvs.Key { return c.table.snapshot().unenforced }

// EnforcesLists reports whether lists of clients were in force at the last pass, which proves that the kernel can enforce them.
func (c *Controller) EnforcesLists() bool { return c.table.snapshot().listsRun }

// Receives returns a function that reports whether the clients of a service currently arrive at this director.
func (c *Controller) Receives() func(*spec.Service) bool {
	roles, groups := c.groups.roleSet(), groupsByAddress(&spec.File{Spec: *c.table.snapshot().spec})
	return func(s *spec.Service) bool { return roles.counts(s, groups) }
}

// enforceLists must precede each reconciliation with a new file.
func (t *table) enforceLists() {
	if t.lists.enforce(t.opts.Admission, t.file, t.have) {
		t.outdated, t.verified = true, false
	}
}
