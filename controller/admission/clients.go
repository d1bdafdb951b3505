package admission

import (
	"net/netip"
	"slices"

	"github.com/cilium/ebpf/asm"
	"go4.org/netipx"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Bans has the banned prefixes by the name and by the endpoint of their service, or by "" for all VIPs. So a ban
// follows its service if either changes. It is never modified.
type Bans struct{ Prefixes map[string][]netip.Prefix }

func (b *Bans) empty() bool { return b == nil || len(b.Prefixes) == 0 }

// The values of destinations for lists and bans.
const (
	commonScope = 1 + iota // only the bans for all VIPs apply
	hiddenScope            // the packet may be for a service with rules of its own
	firstScope             // of such services
)

// clientRules are the tables of the filter drover_admit.
type clientRules struct {
	scopes     tables // by destination
	scoped     tables // a [reason] by scope and client
	everywhere tables // 1 for the clients that are banned at all VIPs
}

// newClientRules returns the rules for the lists of a site and some bans, which may be nil.
func newClientRules(s *site, bans *Bans) *clientRules {
	var banned map[string][]netip.Prefix
	if bans != nil {
		banned = bans.Prefixes
	}
	exempt := slices.Collect(rangesOf(s.neverBan))
	r := &clientRules{scoped: newTables(1), everywhere: tablesOf(banned[""], exempt)}
	d, scope, guarded := make(destinations), uint32(firstScope), make(map[netip.Addr]bool)
	for _, vip := range s.vips {
		d.addRest(vip, commonScope)
	}
	for i := range s.services {
		svc := &s.services[i]
		prefixes := banned[svc.name]
		if byEndpoint := banned[svc.endpoint]; !slices.Equal(prefixes, byEndpoint) {
			prefixes = slices.Concat(prefixes, byEndpoint)
		}
		own := slices.Collect(without(rangesOf(prefixes), exempt))
		if !svc.clients.Restricts() && len(own) == 0 {
			d.addService(svc, commonScope)
			continue
		}
		d.addService(svc, scope)
		r.addScope(scope, svc, own)
		if !guarded[svc.vip] {
			d.addHidden(svc.vip, hiddenScope)
		}
		scope, guarded[svc.vip] = scope+1, true
	}
	r.scopes = d.tables()
	return r
}

// addScope adds the clients that a service refuses.
func (r *clientRules) addScope(scope uint32, svc *service, banned []netipx.IPRange) {
	all := rangesOf([]netip.Prefix{netip.PrefixFrom(svc.vip, 0).Masked()})
	allowed := all
	if svc.clients.Limited {
		allowed = rangesOf(svc.clients.Allow)
	}
	admitted := slices.Collect(without(allowed, slices.Collect(rangesOf(svc.clients.Deny))))
	byList := slices.Collect(without(all, admitted))
	byBan := slices.Collect(without(slices.Values(banned), byList))

	f, prefix := familyOf(svc.vip), []uint32{scope}
	r.scoped[f].setFrom(append([]uint32{scope}, make([]uint32, addressWords[f])...), 0)
	for len(byList)+len(byBan) > 0 {
		next, why := &byList, listed
		if len(byList) == 0 || (len(byBan) > 0 && byBan[0].From().Less(byList[0].From())) {
			next, why = &byBan, ban
		}
		if first := (*next)[0]; familyOf(first.From()) == f {
			r.scoped.setRange(prefix, first, uint32(why))
		}
		*next = (*next)[1:]
	}
}

// refuses reports whether the filter drops the packets of a client.
func (r *clientRules) refuses(client netip.Addr, protocol uint8, to netip.AddrPort) bool {
	f := familyOf(client)
	if f != familyOf(to.Addr()) {
		return false
	}
	scope := r.scopes[f].find(append(appendAddress(nil, to.Addr()), endpoint(protocol, to.Port())))
	if scope >= firstScope && r.scoped[f].find(appendAddress([]uint32{scope}, client)) != 0 {
		return true
	}
	return scope != 0 && r.everywhere[f].find(appendAddress(nil, client)) != 0
}

func (r *clientRules) tables() []*tables { return []*tables{&r.scopes, &r.scoped, &r.everywhere} }

func (r *clientRules) write(w writer) {
	evaluate := func(h *tcfilter.Family, vip, client int16) {
		f := familyIn(h)
		w.storeAddress(f, stackVIP, vip)
		w.storeAddress(f, stackClient, client)
		w.Add(asm.Ja.Label(f.label("evaluate")))
	}
	withoutPorts := func(protocol uint8) func(*tcfilter.Family) {
		return func(h *tcfilter.Family) {
			w.storeProtocol(protocol)
			evaluate(h, h.Dest, h.Source)
		}
	}
	w.Parse(tcfilter.Parts{Transport: 4, Later: withoutPorts(portless), Truncated: withoutPorts(truncated), IP: func(h *tcfilter.Family) {
		icmp, request := w.NewLabel(), w.NewLabel()
		w.Add(asm.JEq.Imm(regProtocol, h.ICMP, icmp))
		w.storeEndpoint(destinationPort)
		evaluate(h, h.Dest, h.Source)

		w.Label(icmp)
		w.selectICMPError(familyIn(h), request)
		w.ParseQuoted(h, func(*tcfilter.Family) {
			w.storeEndpoint(sourcePort)
			evaluate(h, h.Source, h.Dest)
		})
		w.Label(request)
		withoutPorts(portless)(h)
	}})
	for _, f := range []family{ipv4, ipv6} {
		w.Label(f.label("evaluate"))
		r.writeDecision(w, f)
	}
}

// selectICMPError continues for an ICMP error, and jumps for an echo request. It passes all others, such as neighbour discovery.
// Overwrites R1.
func (w writer) selectICMPError(f family, request string) {
	const kind = asm.R1
	const unreachable4, quench4, request4, exceeded4 = 3, 4, 8, 11 // RFC 792; IPVS forwards these errors
	const request6 = 128                                           // RFC 4443: lower types are errors
	w.Add(asm.LoadMem(kind, asm.RFP, tcfilter.StackTransport, asm.Byte))
	if f == ipv6 {
		w.Add(asm.JEq.Imm(kind, request6, request), asm.JGT.Imm(kind, request6, tcfilter.Miss))
		return
	}
	isError := w.NewLabel()
	w.Add(
		asm.JEq.Imm(kind, request4, request),
		asm.JEq.Imm(kind, unreachable4, isError),
		asm.JEq.Imm(kind, quench4, isError),
		asm.JNE.Imm(kind, exceeded4, tcfilter.Miss),
	)
	w.Label(isError)
}

// writeDecision is the counterpart of refuses, and ends the program. In: stackVIP, stackEndpoint, stackClient.
func (r *clientRules) writeDecision(w writer, f family) {
	const result = asm.R0
	common, refuse := w.NewLabel(), w.NewLabel()
	w.findDestination(f, &r.scopes)
	w.Add(
		asm.JEq.Imm(result, commonScope, common),
		asm.Mov.Imm(regReason, int32(listed)),
		asm.JEq.Imm(result, hiddenScope, refuse),
		asm.StoreMem(asm.RFP, stackScope, result, asm.Word),
	)
	w.search(&r.scoped[f], append([]int16{stackScope}, f.words(stackClient)...)...)
	w.Add(asm.Mov.Reg(regReason, result), asm.JNE.Imm(result, 0, refuse))
	w.Label(common)
	w.search(&r.everywhere[f], f.words(stackClient)...)
	w.Add(asm.JEq.Imm(result, 0, tcfilter.Miss), asm.Mov.Imm(regReason, int32(ban)))
	w.Label(refuse)
	w.refuse(f)
}
