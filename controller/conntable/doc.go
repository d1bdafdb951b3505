// Package conntable brings the kernel's table of connections in line with what real servers and other directors know.
//
// The sync daemons of IPVS send unacknowledged datagrams, so a director that takes over can lack connections, and count others that have
// ended. A [Comparison] gets [Evidence] in chunks: the sockets of the real servers, and the tables of other directors for everything that
// no agent sees, such as NAT, UDP and persistent clients. The only way to change an entry is a sync message, which it sends to the backup
// daemon of its own host.
//
// Each chunk goes to the kernel at once, apart from the entries that the kernel is known to have. That knowledge comes from the [Reader],
// which can take minutes, so no urgent chunk waits for it. Only a reading can end entries, and confirm that messages have arrived.
//
// Evidence is older than the table, and can be incomplete. Corrections are therefore reversible:
//
//   - A connection that has ended is not removed, but gets the state NONE. It no longer counts as active, and its next packet, if there is
//     one, makes it ESTABLISHED again (tcp_states in net/netfilter/ipvs/ip_vs_proto_tcp.c).
//   - An entry that has had a packet since the evidence was requested stays as it is.
//   - A socket without an entry is first added as SYN_RECV, which cannot replace an entry that appears meanwhile. It becomes ESTABLISHED
//     with its next packet or with the next list that has it, so short connections that bypass IPVS, such as checks, never count.
package conntable
