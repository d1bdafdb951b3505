// Package handshake observes whether the TCP connections of clients succeed.
//
// A director sees no replies, but it sees whether a client acknowledges them. A BPF program records the flags and acknowledgment
// numbers of new connections to VIPs in a table that this process has mapped into its memory. The program runs before tc, netfilter and the
// reverse path filter, neither drops nor changes a packet, passes none to user space, and ends with the process.
//
// On Ethernet interfaces it is the first tcx program (Linux 6.6), which saves each packet about 250 instructions. Other interfaces get a
// packet socket with the program as its filter. Without tcx, or with many interfaces, one socket serves all of them.
//
// The table has a fixed size. A SYN that finds its slot in use is ignored, so the connections are a sample above a few hundred a second.
// All packets of a sampled connection are seen: overload reduces the evidence, and never turns a success into a failure. Half of the slots
// are reserved for clients that were served before ([Watcher.Prefer]), which a flood therefore does not displace.
//
// Packets with IPv4 options or IPv6 extension headers are ignored. The table requires Linux 5.5.
package handshake
