package admission

import (
	"net/netip"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// The values of destinations at closed VIPs.
const (
	listenerPort = iota // like any port of another address
	servicePort
	closedPort
	hiddenPort
)

// portRules are the tables of the filter drover_closed.
type portRules struct{ ports tables }

func newPortRules(s *site) *portRules {
	d := make(destinations)
	for _, vip := range s.closed {
		d.addRest(vip, closedPort)
		d.addHidden(vip, hiddenPort)
		for _, l := range s.listeners {
			if listensAt(l.Addr(), vip) {
				d[vip].spare = append(d[vip].spare, portSpan(unix.IPPROTO_TCP, spec.PortRange{First: l.Port(), Last: l.Port()}, listenerPort))
			}
		}
	}
	for i := range s.services {
		if d[s.services[i].vip] != nil {
			d.addService(&s.services[i], servicePort)
		}
	}
	return &portRules{d.tables()}
}

// listensAt reports whether a listener with an address, which may be the wildcard of its family, accepts connections to a VIP.
func listensAt(listener, vip netip.Addr) bool {
	return listener == vip || (listener.IsUnspecified() && listener.Is4() == vip.Is4())
}

func (r *portRules) tables() []*tables { return []*tables{&r.ports} }

func (r *portRules) write(w writer) {
	if w.Ethernet && w.Privileged {
		w.passEstablished("general")
	}
	w.Label("general")
	w.Parse(tcfilter.Parts{Transport: 4, IP: func(h *tcfilter.Family) { r.writeDecision(w, familyIn(h)) },
		Truncated: func(h *tcfilter.Family) {
			f := familyIn(h)
			w.storeProtocol(truncated)
			w.storeAddress(f, stackVIP, h.Dest)
			w.findDestination(f, &r.ports)
			w.Add(asm.Ja.Label(f.label("refuse")))
		}})
	for _, f := range []family{ipv4, ipv6} {
		w.Add(asm.Mov.Imm(regReason, int32(closed)).WithSymbol(f.label("refuse")))
		w.refuse(f)
	}
}

// passEstablished passes a plain TCP segment without SYN, as nearly all packets are, and jumps for others. In: R1, the packet.
// Overwrites R2 to R4.
func (w writer) passEstablished(other string) {
	const packet, field, afterFlags, end = asm.R1, asm.R2, asm.R3, asm.R4
	const fragment4 = 0x3fff // the flag for more fragments, and the offset
	w.Add(
		asm.LoadMem(afterFlags, packet, tcfilter.OffData, asm.Word),
		asm.LoadMem(end, packet, tcfilter.OffDataEnd, asm.Word),
		asm.LoadMem(field, packet, tcfilter.OffProtocol, asm.Word),
	)
	for f, etherType := range [...]uint16{ipv4: unix.ETH_P_IP, ipv6: unix.ETH_P_IPV6} {
		next, size := w.NewLabel(), tcfilter.StackTransport-headers[f].Header+tcpFlags+1
		w.Add(
			asm.JNE.Imm(field, tcfilter.Native16(etherType), next),
			asm.Add.Imm(afterFlags, tcfilter.EthernetHeader+int32(size)),
			asm.JGT.Reg(afterFlags, end, other),
			asm.LoadMem(field, afterFlags, [...]int16{ipv4: 9, ipv6: 6}[f]-size, asm.Byte),
			asm.JNE.Imm(field, unix.IPPROTO_TCP, other),
		)
		if family(f) == ipv4 {
			w.Add(
				asm.LoadMem(field, afterFlags, -size, asm.Byte),
				asm.JNE.Imm(field, 0x45, other),
				asm.LoadMem(field, afterFlags, 6-size, asm.Half),
				asm.JSet.Imm(field, tcfilter.Native16(fragment4), other),
			)
		}
		w.Add(asm.LoadMem(field, afterFlags, -1, asm.Byte), asm.JSet.Imm(field, tcpSYN, other))
		w.Return(tcfilter.Continue)
		w.Label(next)
	}
}

// writeDecision jumps to the label "refuse" of the family if a packet would open a connection to a closed port, and otherwise passes it.
func (r *portRules) writeDecision(w writer, f family) {
	const result, field = asm.R0, asm.R1
	const ftpData = 20            // IPVS schedules no packet from this port, and passes it to the programs of the host
	const chunkType, init = 12, 1 // RFC 9260, sections 3.1 and 3.2
	isClosed, udp, tcp, refuse := w.NewLabel(), w.NewLabel(), w.NewLabel(), f.label("refuse")
	w.storeEndpoint(destinationPort)
	w.storeAddress(f, stackVIP, headers[f].Dest)
	w.findDestination(f, &r.ports)
	w.Add(
		asm.JEq.Imm(result, hiddenPort, refuse),
		asm.JEq.Imm(result, closedPort, isClosed),
		asm.LoadMem(field, asm.RFP, tcfilter.StackTransport+sourcePort, asm.Half),
		asm.JNE.Imm(field, tcfilter.Native16(ftpData), tcfilter.Miss),
		asm.JEq.Imm(regProtocol, unix.IPPROTO_UDP, udp).WithSymbol(isClosed),
		asm.JEq.Imm(regProtocol, unix.IPPROTO_TCP, tcp),
		asm.JNE.Imm(regProtocol, unix.IPPROTO_SCTP, tcfilter.Miss),
	)
	w.jumpIfTinyFragment(f, refuse)
	w.ReadOr(tcfilter.StackTransport, chunkType+1, refuse)
	w.Add(asm.LoadMem(field, asm.RFP, tcfilter.StackTransport+chunkType, asm.Byte), asm.JEq.Imm(field, init, refuse))
	w.Return(tcfilter.Continue)

	w.Label(tcp)
	w.jumpIfTinyFragment(f, refuse)
	w.jumpIfSYN(tcpACK, refuse)
	w.Return(tcfilter.Continue)

	w.Label(udp)
	w.jumpIfListening(f, refuse)
	w.Return(tcfilter.Continue)
}

// jumpIfTinyFragment jumps for a first fragment that ends before the flags of TCP. The padding of its frame would take their place
// (RFC 1858, section 3.1). Overwrites R1.
func (w writer) jumpIfTinyFragment(f family, label string) {
	const field = asm.R1
	h, whole := headers[f], w.NewLabel()
	w.Add(
		asm.LoadMem(field, asm.RFP, h.Fragment, asm.Half),
		asm.And.Imm(field, tcfilter.Native16(h.More)),
		asm.JEq.Imm(field, 0, whole),
		asm.LoadMem(field, asm.RFP, h.Header+[...]int16{ipv4: 2, ipv6: 4}[f], asm.Half),
		asm.HostTo(asm.BE, field, asm.Half),
		asm.Add.Imm(field, [...]int32{ipv4: 0, ipv6: 40}[f]), // the length of IPv6 omits its header
		asm.Add.Reg(field, regHeader),
		asm.Sub.Reg(field, regTransport),
		asm.JSLE.Imm(field, tcpFlags, label),
	)
	w.Label(whole)
}

// jumpIfListening jumps if a UDP socket of this host that is not connected would get the packet. Replies go to a connected socket, or with
// source NAT to none. Overwrites R0 to R5 and regTransport.
func (w writer) jumpIfListening(f family, label string) {
	const socket, state = asm.R0, regTransport
	const offState, established, thisNamespace = 72, 1, -1 // in struct bpf_sock; BPF_TCP_ESTABLISHED; BPF_F_CURRENT_NETNS
	h, none := headers[f], w.NewLabel()
	w.Add(asm.Mov.Reg(asm.R1, regPacket))
	w.Pointer(asm.R2, h.Source) // both addresses and both ports form a struct bpf_sock_tuple
	w.Add(
		asm.Mov.Imm(asm.R3, 2*h.Size+4),
		asm.Mov.Imm(asm.R4, thisNamespace),
		asm.Mov.Imm(asm.R5, 0),
		asm.FnSkLookupUdp.Call(),
		asm.JEq.Imm(socket, 0, none),
		asm.LoadMem(state, socket, offState, asm.Word),
		asm.Mov.Reg(asm.R1, socket),
		asm.FnSkRelease.Call(),
		asm.JNE.Imm(state, established, label),
	)
	w.Label(none)
}
