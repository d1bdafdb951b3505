package realserver

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/realserver/arpproof"
	"github.com/drover-lb/drover/realserver/kernel"
)

const (
	// maxRetry is the maximum time between attempts to bind a VIP for which this host answers. The time starts at the check interval and
	// doubles, because this host may answer ARP requests briefly during each attempt.
	maxRetry = time.Minute
	// maxReprove is the maximum time between attempts to prove silence when a proof is not possible, for example because the kernel is too
	// old or was too busy.
	maxReprove = 10 * time.Minute
	// directedRounds limits the tests in a row while the host of a director answers. The director can add a VIP, lose it or announce it
	// during a test.
	directedRounds = 3
)

// prove derives the phases of the bound VIPs from tests.
func (a *Agent) prove(ctx context.Context, snap *kernel.Snapshot) {
	for round := 1; a.testLinks(ctx, snap) && a.directed && round < directedRounds; round++ {
		var err error
		snap, err = a.opts.Kernel.Snapshot()
		if err != nil {
			break // the answer counts
		}
		a.findOtherDevices(snap)
		a.refreshLinks(snap)
	}
	if ctx.Err() != nil {
		return
	}
	for _, v := range a.order() {
		if v.awaitsProof() {
			a.evaluate(v)
		}
	}
}

// refreshLinks discards the results for interfaces that were removed or have changed.
func (a *Agent) refreshLinks(snap *kernel.Snapshot) {
	now := make(map[int]string)
	for name, l := range snap.Links {
		if l.Answers && l.Running && name != a.cfg.Device {
			now[l.Index] = name
		}
	}
	for index, name := range a.links {
		if now[index] != name {
			for _, v := range a.vips {
				v.verdicts.drop(index)
			}
		}
	}
	for index, name := range now {
		if a.links[index] != name {
			for _, v := range a.vips {
				if v.phase == Unproven {
					v.retry()
				}
			}
			break
		}
	}
	a.checkLinkSettings(now)
	a.links = now
}

// testLinks tests the bound VIPs on the links on which they are not known to be silent, and reports whether this host has answered.
func (a *Agent) testLinks(ctx context.Context, snap *kernel.Snapshot) (answered bool) {
	for _, index := range slices.Sorted(maps.Keys(a.links)) {
		var ask []netip.Addr
		for _, v := range a.order() {
			if v.awaitsProof() && !a.held(v) && v.verdicts.on(index) != arpproof.Silent {
				ask = append(ask, v.addr)
			}
		}
		if len(ask) == 0 {
			continue
		}
		name := a.links[index]
		for _, verdict := range a.opts.Prover.Prove(ctx, snap.Links[name].Proof(name), ask) {
			v := a.vips[verdict.Addr]
			if v.verdicts.on(index) != arpproof.Answers || verdict.Result == arpproof.Silent { // a failed test refutes nothing
				v.verdicts.set(index, verdict)
			}
			answered = answered || verdict.Result == arpproof.Answers
		}
		a.opts.Turn()
	}
	return answered
}

// evaluate derives the phase of a bound VIP from its verdicts.
func (a *Agent) evaluate(v *vip) {
	if a.held(v) {
		v.retry()
		v.phase, v.reason, v.verdicts = Held, "", nil
		return
	}
	var silent []string
	unproven := ""
	for _, verdict := range v.verdicts {
		switch verdict.Result {
		case arpproof.Answers:
			a.retreat(v, Answered, fmt.Sprintf("the kernel answered a test request on %s; the cause is not one of the usual settings, "+
				"but for example proxy ARP, a proxy neighbour entry or another program", verdict.Interface))
			a.unbind(v, netip.PrefixFrom(v.addr, v.addr.BitLen()))
			v.bindAt = v.backoff(a.cfg.CheckInterval, maxRetry)
			return
		case arpproof.Unproven:
			unproven = cmp.Or(unproven, verdict.Interface+": "+verdict.Reason)
		case arpproof.Silent:
			silent = append(silent, verdict.Interface)
		}
	}
	if len(v.verdicts) == 0 {
		unproven = "no interface that uses ARP is up"
	}
	before, reason := v.phase, v.reason
	if unproven != "" {
		v.proveAt = v.backoff(a.cfg.CheckInterval, maxReprove)
		v.phase, v.reason = Unproven, unproven
		if before != Unproven || reason != unproven {
			a.log.Warn("VIP is bound and the kernel settings are applied, but ARP suppression could not be verified",
				"address", v.addr, "why", unproven)
		}
		return
	}
	v.retry()
	v.phase, v.reason = Silent, ""
	if before != Silent {
		a.log.Info("VIP silent", "address", v.addr, "interfaces", silent)
	}
}

// verdicts has one verdict per link, sorted by link index. Most hosts have one link.
type verdicts []linkVerdict

type linkVerdict struct {
	index int
	arpproof.Verdict
}

func (vs verdicts) find(index int) (int, bool) {
	return slices.BinarySearchFunc(vs, index, func(v linkVerdict, index int) int { return cmp.Compare(v.index, index) })
}

func (vs verdicts) on(index int) arpproof.Result {
	if i, ok := vs.find(index); ok {
		return vs[i].Result
	}
	return arpproof.Unproven
}

func (vs *verdicts) set(index int, v arpproof.Verdict) {
	i, ok := vs.find(index)
	if !ok {
		*vs = slices.Insert(*vs, i, linkVerdict{})
	}
	(*vs)[i] = linkVerdict{index, v}
}

func (vs *verdicts) drop(index int) {
	if i, ok := vs.find(index); ok {
		*vs = slices.Delete(*vs, i, i+1)
	}
}
