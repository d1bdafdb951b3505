package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/exhausted"
	"github.com/drover-lb/drover/ipvs"
)

// OwnResults has the latest probes of one service on this director. Unlike the [View], they never come from another director.
type OwnResults struct {
	Passing, Failing []ipvs.DestKey
	// Failed is the time of the latest failure in Failing.
	Failed time.Time
	// Pending counts the real servers whose first probes have not ended.
	Pending int
	// Inconclusive counts the servers that cannot show a fault of this director: their checks cannot run, are on trial, or need no reply.
	Inconclusive int
	// OtherRole counts those that reply to a check with selects_role that they have another role.
	OtherRole int
}

// OwnResults returns the latest probes of a service.
func (e *Engine) OwnResults(service ipvs.Key) (out OwnResults) {
	svc := e.published(service)
	for j, targets := range svc.targets {
		var failed time.Time
		pending, inconclusive, otherRole := false, len(targets) == 0, false
		for _, t := range targets {
			switch r := t.last.Load(); {
			case r == nil:
				pending, inconclusive = true, inconclusive || t.blocked.Load() != nil
			case r.texts.err == "":
			case r.otherRole:
				otherRole = true
			case r.onTrial, t.Check.ReplyOptional:
				inconclusive = true
			case r.when.After(failed):
				failed = r.when
			}
		}
		switch server := svc.spec.RealServers[j].DestKey; {
		case otherRole:
			out.OtherRole++
		case inconclusive:
			out.Inconclusive++
		case !failed.IsZero():
			out.Failing = append(out.Failing, server)
			if failed.After(out.Failed) {
				out.Failed = failed
			}
		case pending:
			out.Pending++
		default:
			out.Passing = append(out.Passing, server)
		}
	}
	return out
}

// Try runs the checks of a real server once, without affecting its state. It returns Unknown if they cannot run, or if the server has
// another role.
//
// The results of two directors are comparable. A standby cannot probe a leased VIP, so Try uses the server's own address for that.
func (e *Engine) Try(ctx context.Context, service ipvs.Key, server ipvs.DestKey) (_ State, failure error) {
	svc := e.published(service)
	if svc.spec == nil {
		return Unknown, nil
	}
	j := slices.IndexFunc(svc.spec.RealServers, func(d spec.RealServer) bool { return d.DestKey == server })
	if j < 0 {
		return Unknown, nil
	}
	for _, t := range svc.targets[j] {
		probe, mark := healthcheck.Target{Check: *t.Check, Place: t.Place}, t.mark.Load()
		if !svc.spec.Everywhere && t.Place.Via.Addr.IsValid() {
			probe.Place, mark = svc.spec.Place(t.Check, spec.PathRIP, &svc.spec.RealServers[j].Destination), t.Check.Mark
		}
		limited, cancel := context.WithTimeout(ctx, t.Check.Timeout)
		_, err := e.opts.Prober.Probe(limited, probe, mark)
		cancel()
		switch {
		case err == nil:
		case ctx.Err() != nil, notSent(err), t.Check.SelectsRole && healthcheck.Declined(err):
			return Unknown, nil
		default:
			return Down, err
		}
	}
	return Up, nil
}

// notSent reports whether a probe has failed before it asked the server.
func notSent(err error) bool {
	_, table := errors.AsType[*healthcheck.TableError](err)
	_, forbidden := errors.AsType[*spec.ForbiddenError](err)
	refusedHere := table || forbidden
	return refusedHere || errors.Is(err, healthcheck.ErrNotAsked) || exhausted.Is(err)
}

// Vouched has real servers that pass their checks on another director, by service.
type Vouched map[ipvs.Key]map[ipvs.DestKey]bool

// SetVouched makes the failed probes of real servers count as successes. The maps must not be modified later.
func (e *Engine) SetVouched(servers Vouched) { e.vouched.Store(&servers) }

// isVouched reports whether another director overrules the failure of a probe. A server that does not reply to the holder of a leased VIP
// would not get its clients either. Results from elsewhere are too old to select a role.
func (e *Engine) isVouched(t *target, err error) bool {
	all := e.vouched.Load()
	if all == nil || len(*all) == 0 || t.Check.SelectsRole || t.Place.To.Addr().IsLoopback() || e.onTrial(t) {
		return false
	}
	_, setup := errors.AsType[*healthcheck.SetupError](err)
	for _, svc := range t.users {
		servers := (*all)[svc.spec.Key]
		mayBeOwnFault := svc.spec.Everywhere || healthcheck.IsReply(err) || setup
		if len(servers) == 0 || !mayBeOwnFault {
			continue
		}
		j := slices.IndexFunc(svc.targets, func(list []*target) bool { return slices.Contains(list, t) })
		if j >= 0 && servers[svc.spec.RealServers[j].DestKey] {
			return true
		}
	}
	return false
}

// onTrial reports whether the check of t is on trial in a service about which this director decides.
func (e *Engine) onTrial(t *target) bool {
	return slices.ContainsFunc(t.users, func(svc *service) bool { return svc.trial.checks[*t.Check] && e.decides(svc.spec.Key) })
}
