// Package ipvs is a client for the kernel's IP Virtual Server. It supports the complete generic netlink family "IPVS"
// (include/uapi/linux/ip_vs.h, net/netfilter/ipvs/ip_vs_ctl.c), with many commands per system call and a timeout for every call: services,
// destinations, 64-bit counters, timeouts, the connection sync daemon, zeroing, persistence engines, tunnels and the connection table.
//
// Configuration and counters are separate types, so that two tables can be compared: [Service] and
// [Destination] are what an administrator configures, [Stats] is what the kernel counts.
//
// Read the table with [Client.Services]. [Client.ListServices] omits the destinations, and [Client.List] is faster, but can miss entries.
//
// A [Client] belongs to the network namespace in which it was created. Commands need CAP_NET_ADMIN.
//
// The names of this package stay compatible. Those of the packages below it, such as ipvsadm, which prints a table, can change.
package ipvs
