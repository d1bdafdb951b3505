// Package shortcut forwards the packets of established flows without IPVS, by repeating its decision in a BPF program.
//
// # Slots
//
// A flow hashes to one slot of a table that all CPUs share. A program at the ingress of each uplink handles the packets for served VIPs:
//
//   - SYN, RST, first fragments, and packets with IP options or extension headers end the flow's slot, and take the usual path.
//   - Any other packet is forwarded if its slot is complete and valid, unless it is a FIN, or a network card has merged it and left it
//     unparsed. Otherwise it claims the slot, unless another flow has just used that, and takes the usual path.
//
// A program at the egress completes the slot when it sees the very packet that claimed it last, one hop older, on its way to a real server
// of its service. So a slot only exists if the firewall and IPVS have just passed a packet of that flow from that interface. No earlier
// packet is then still on the usual path, where the next one could overtake it.
//
// A slot is valid for [Life] after its claim, unless [Shortcut.Invalidate] was called since. IPVS therefore sees a packet of each flow in
// every second, keeps its entry and sends it to other directors, and any change takes effect within that time.
//
// The programs use no locks. A complete slot has a check word that depends on its flow, its claim and its server, so a slot that two CPUs
// have written at once is only incomplete.
//
// The table grows with the flows, and shrinks after them. That replaces the programs, whose instructions contain its size.
//
// # Services
//
// Each service has a deadline, after which its slots are neither used nor completed. It is 0 unless this director serves the VIP. It is
// one second after the last review, or the end of the lease if that is earlier. The programs of a dead or hung director thus pass all
// packets on. The ingress program runs before the fence, so a deadline is never later than the fence's deadline; see [Fence].
//
// A review reads the kernel's notifications, and only repeats the work whose inputs have changed.
//
// A service is closed while a firewall rule must see each of its packets (package bypass). An interface with another application's tc
// filter or tcx program at its ingress does not get the ingress program. "shortcut: always" disables both.
//
// The egress program recognises a real server by its hardware address, which this package reads from the table of neighbours. It also
// records the largest packet that IPVS has sent to each server within Life. Larger ones take the usual path, which knows the route's MTU.
package shortcut
