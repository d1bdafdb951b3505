package server

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
)

// observed is the result of [site.observe].
type observed struct {
	failing      []problem.Problem
	routes       []string // whose requests fail because of a critical problem
	rejected     []string // changes of certificates, passwords and revocation lists that are not in force
	notices      []string
	certificates []problem.Problem
	faults       []problem.Problem // of checks, lookups and other parts of the process
}

func (x *reporter) lastObserved() *observed { return cmp.Or(x.observed.Load(), new(observed)) }

// fileWarnings returns the problems of certificates and files as texts, for the log and for directors.
func (x *observed) fileWarnings() []string {
	out := slices.Concat(x.rejected, x.notices)
	for i := range x.certificates {
		out = append(out, verdict.Sentence(&x.certificates[i]))
	}
	return out[:min(len(out), gossip.MaxOut)]
}

// observe evaluates the recent requests, the certificates and the files that the configuration names.
func (s *site) observe(now time.Time) {
	serving := make(map[string][]string)
	for _, p := range s.proxy.Pools() {
		for i := range p.Servers {
			if p.Servers[i].State == "up" {
				serving[p.Name] = append(serving[p.Name], p.Servers[i].Name)
			}
		}
	}
	x := observed{failing: s.requests.Evaluate(s.proxy.Stats().TakeOutcomes(), serving, now)}
	if s.member != nil {
		s.proxy.RecordOutcomes(&s.reporter.recent, now)
	}
	x.routes = s.requests.CriticalRoutes()
	x.rejected, x.notices = s.proxy.FileWarnings(now)
	x.certificates, x.faults = s.certificateProblems(now), slices.Concat(s.checks.Problems(now), s.lookupProblems(now), problem.Logged(s.Log))
	x.faults = append(x.faults, s.restrictionProblems()...)
	for i := range x.faults {
		if p := &x.faults[i]; slices.Contains(s.reporter.view.Load().file.UnusedPools(), p.Pool) {
			p.Severity = problem.Notice
		}
	}
	logged := s.reporter.lastObserved().fileWarnings()
	for _, text := range x.fileWarnings() {
		if !slices.Contains(logged, text) {
			s.Log.Warn("certificate warning", "warning", text)
		}
	}
	if s.proxy.Stats().Usage().Panics > 0 {
		x.faults = append(x.faults,
			problem.Remark.Newf("internal errors have closed connections; please report them with the log of the distributor"))
	}
	s.reporter.observed.Store(&x)
}

// reportProblems reports what only this distributor knows to the directors. A rejected specification is part of its
// announcement. access has the failures in the files of the API.
func (s *site) reportProblems(access []string) {
	name, seen := s.member.node.Name(), s.reporter.lastObserved()
	list := verdict.ReportOfDistributor(name, &api.Distributor{Failing: seen.failing, DirectReturn: s.reporter.directReturns(),
		Warnings: slices.Concat(seen.rejected, access), Notices: seen.notices, UnusedPools: s.reporter.view.Load().file.UnusedPools()})
	add := func(kind *problem.Kind, text, cause string) {
		if cause != "" {
			list = append(list, kind.New(problem.Details{Text: text, Cause: cause}))
		}
	}
	add(problem.Rejected, "distributor "+name+" rejects its new file", s.invalid)
	add(problem.Storage, "distributor "+name+" cannot use its file of drains", s.drainsError)
	if err := s.acme.StorageError(); err != nil {
		add(problem.Storage, "distributor "+name+" cannot read or store its certificates", err.Error())
	}
	var pending []string
	if s.own.Cluster != nil {
		pending = gossip.PendingKeys(s.member.settings, s.own.Cluster)
	}
	if err := errors.Join(gossip.Report(s.member.node, "distributor", list...),
		gossip.Report(s.member.node, "certificates", problem.OnNode(name, slices.Clone(seen.certificates))...),
		gossip.Report(s.member.node, "faults", problem.OnNode(name, slices.Clone(seen.faults))...),
		gossip.ReportPending(s.member.node, pending, "run drover restart on the host of "+name)); err != nil {
		s.Log.Warn("failed to report problems to the directors", "error", err)
	}
}
