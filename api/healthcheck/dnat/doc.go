// Package dnat sends probes to a VIP through a specific real server, like packets from clients, without IPVS.
//
// With direct routing, the packets that a real server receives are addressed to the VIP and delivered at layer 2. IPVS can send probes like
// this, but the kernel's connection tracking does not see these packets. A typical firewall therefore treats the replies as INVALID, and
// reverse path filters drop them too, because their source is an address of this host.
//
// This package avoids both. The host's network stack communicates with the real server's own address. A BPF program at the egress of the
// interface replaces that address with the VIP, and another one at the ingress reverses this in replies. This is destination NAT below the
// firewall, connection tracking, routing and reverse path filters. The packets on the wire are the same as with IPVS. It does not matter
// whether this host has the VIP.
//
// # Selected packets
//
// The sockets of probes have a firewall mark (SO_MARK) that identifies a VIP; other packets are not changed. Replies are identified by
// addresses and ports, so each running probe needs its own source port. These ports start at 32768.
// A request that returns to this host is dropped, so that no other server replies to it.
//
// # Configuration of interfaces
//
// The programs are filters named drover_checks, on the interfaces towards real servers, and on all other uplinks, because a reply may take
// any path. They remain if the process is killed, but have no effect without marked packets. The next process replaces them, and
// [NAT.Close] or [Remove] deletes them.
//
// # Limits
//
// This package does not support real servers on this host or behind a tunnel, interfaces that are not Ethernet, and before Linux 6.6 those
// with the queueing discipline ingress instead of clsact. [NAT.Through] returns an error for these, and IPVS must be used.
package dnat
