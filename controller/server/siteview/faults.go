package siteview

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/host/exhausted"
	"github.com/drover-lb/drover/internal/problem"
)

// faults returns the checks that this director cannot run, and the lasting faults of its process.
func (s *Reader) faults() (out []problem.Problem) {
	for _, b := range s.o.Health.Blocked() {
		if s.awaitsVIP(&b) {
			continue
		}
		p := problem.Details{Service: b.Service.Name, Since: b.Since, Cause: b.Err.Error(),
			Text: "the " + string(b.Check.Kind) + " checks of service " + b.Service.Name + " cannot run"}
		if exhausted.Is(b.Err) {
			p.Cause, p.Fix = exhausted.Explain(b.Err, b.Check.Bind)
		} else if errors.As(b.Err, new(*healthcheck.SetupError)) {
			p.Fix = "install the program, the user and the files of the check on that director"
		}
		out = append(out, problem.ChecksCannotRun.New(p))
	}
	slices.SortFunc(out, func(a, b problem.Problem) int { return cmp.Or(problem.ByText(a, b), cmp.Compare(a.Cause, b.Cause)) })
	if s.o.Faults != nil {
		out = append(out, s.o.Faults()...)
	}
	name := s.director.Settings.Name
	for i := range out {
		out[i].Node = name
	}
	return problem.OnNode(name, problem.Lasting(out, time.Now()))
}

// awaitsVIP reports whether a check only lacks a VIP as its source address. That is normal unless this director serves the service without
// that VIP.
func (s *Reader) awaitsVIP(b *health.BlockedCheck) bool {
	f, _ := s.director.Specification.InForce()
	find := func(a netip.Addr) (listed, held bool) {
		i := slices.IndexFunc(f.Spec.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == a })
		return i >= 0, i >= 0 && slices.Contains(s.director.Roles.Active(), s.director.Roles.GroupOf(f.Spec.VIPs[i].Group))
	}
	isVIP, hasSource := find(b.Check.Bind)
	_, serves := find(b.Service.VIP())
	return isVIP && errors.Is(b.Err, syscall.EADDRNOTAVAIL) && (hasSource || !serves)
}
