// Package handover preserves connections when a group of VIPs moves to another director.
//
// IPVS knows the real server of each connection, and its sync daemons send this information to other directors. The daemons follow the
// role: the master runs while any group is active, the backup while any group is standby. This leaves gaps, because a daemon sends a
// connection only after its handshake, and the newest ones late. A [Handover] closes these gaps:
//
//   - After a change of role both daemons run for a while, and the resets are suppressed that the host's own TCP would send for
//     connections that IPVS does not know yet ([Handover.Overlap]).
//   - In a graceful handover, the director that gives up a group forwards packets that still arrive ([Handover.Relay]).
//   - The new director corrects its table with the lists of the real servers and the table of the last one ([Handover.Table]). If it is of
//     a version that does not, the last director sends it the newest connections ([Handover.HandOff]).
//   - A director that starts later fetches all connections.
//
// Its owner calls one method at a time, except while a method waits in [Loop].Await.
package handover
