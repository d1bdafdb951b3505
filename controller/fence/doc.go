// Package fence enforces a lease in the kernel: it silences virtual addresses from the moment at
// which the lease of their group ends, even if the process that should remove them does nothing.
//
// A process that is stopped, or starved of CPU, cannot remove an address in time, and the lifetime of an
// address is counted in whole seconds. So a BPF program on the interfaces' ingress compares the time with
// a deadline that the process must extend. After the deadline it drops:
//
//   - ARP requests for a guarded address (RFC 826),
//   - neighbour solicitations for it (RFC 4861, section 4.3),
//   - IPv4 and IPv6 packets to it.
//
// Packets from neighbours that already know the address are accepted for a moment longer ([Options.Relay],
// [Fence.Relay]), so that they are not lost before another host has it.
//
// On request ([Fence.Hush]), a second program at the interfaces' egress drops, for a limited time after a group has
// changed hands, the replies of this host's own TCP to connections that it does not know: TCP resets
// without ACK from a guarded address. The kernel of the new holder may receive such a connection a moment later, through
// the connection synchronisation of IPVS; and the old one, if it is also a real server, receives packets for
// the new one until all neighbours know the change. Without a lease, it does not refuse new connections either.
//
// Everything else passes unchanged to the next filter. For addresses that are not guarded, the only cost is
// a map lookup. Programs that listen on packet sockets still see dropped packets:
// their taps come first (__netif_receive_skb_core in net/core/dev.c).
//
// # Clock
//
// Deadlines are readings of CLOCK_BOOTTIME, which continues while the machine is suspended, like the lease
// on the other nodes. The program can read it since Linux 5.8, and before that no clock at all, as it is not under the GPL
// (gpl_only of bpf_ktime_get_ns in kernel/bpf/helpers.c). [Open] fails in a time namespace that shifts this clock.
//
// # Persistence
//
// The programs run before all other programs, and stay when the process dies. The deadline then passes, and the addresses are
// silent until the next process replaces them ([Open], [Fence.Set]), one without a fence removes them ([Remove]), or an administrator does:
//
//	drover-director --remove-filters
//
// # Limits
//
// An application can attach its program before the fence at any time. [Fence.Repair] reverses that, so a process that is already stopped
// cannot. Before Linux 6.6, other tc filters with priority 1 must also use the classifier bpf, and [Fence.Hush] has no effect on an
// interface with the queueing discipline ingress, which has no egress hook. Calls that set the state of a group succeed even if the fence
// does not run: check [Fence.Err] before relying on it.
//
// Only packets that arrive on the named interfaces are checked. A packet with a VLAN tag is seen both on the VLAN interface and on its
// parent. Only Ethernet ARP is dropped.
package fence
