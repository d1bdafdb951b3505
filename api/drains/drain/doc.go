// Package drain tracks the progress of draining real servers.
//
// A drain is started by the specification, by an agent that is being stopped, or by weight 0. The server then has weight 0 in the kernel and
// receives no new clients. The drain ends when the kernel of the active director has had no active connections to the server for some time,
// or at the deadline. The server then stays in the table with weight 0, or is removed.
//
// For IPVS, a TCP connection is active from its first packet until the client closes it, and inactive for another 2 minutes
// (tcp_state_active_table and tcp_timeouts in net/netfilter/ipvs/ip_vs_proto_tcp.c), because with direct routing IPVS does not see the
// server's packets. Waiting for inactive connections would extend a drain by minutes. Not waiting at all would cut off the rest of a
// response to a client that has closed its side. So the drain waits for [spec.DrainPolicy.Settle]. UDP connections are always inactive, so
// for protocols other than TCP all connections count. A UDP sender with a fixed port renews its entry forever. Removing the server at the
// deadline moves such senders to other servers, so that drain succeeds once the server has left the kernel's table.
//
// The kernel's count can be wrong after a takeover. If the server has an agent, the drain therefore also waits for its sockets, including
// those that the client has closed, and ends only after the agent has listed them ([Input.Unconfirmed]).
//
// [Step] is a pure function of the requested drain, the connection counts and the time. The history that it needs is in a [Record]. Three
// sources together ensure that a drain continues after a failover or restart:
//
//   - The specification, which all directors have on disk, states that the server is drained and since when, so a director that was off at
//     the start uses the same deadline. "drover server drain" writes this time. Without it, each running director uses the moment at which
//     it sees the change, which is the same for all.
//   - The announcement of an agent contains the same information for a drain that the agent requests, and is available to all directors.
//   - Each director saves its records on disk for its next start: when a drain without a written time began, and whether it has ended, so
//     that a removed server does not return.
//
// A standby director does not count connections, because it only knows those that were synchronised to it. It ends a drain only at the
// deadline, and starts counting when it becomes active.
//
// # Persistence
//
// Persistence templates are not connections: they determine the server for a client's next connection. With
// net.ipv4.vs.expire_quiescent_template=1, which a director sets, the kernel ignores templates for servers with weight 0
// (ip_vs_check_template in net/netfilter/ipvs/ip_vs_conn.c), so a drain does not wait for them. If the director does not manage kernel
// settings ([Input.Templates]), the drain must wait for the templates, because each may bring a client back.
//
// Connections that remain when a server is removed are closed: with net.ipv4.vs.expire_nodest_conn=1, the next packet removes the connection
// from the table, and IPVS replies with a reset.
package drain
