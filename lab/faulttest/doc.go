// Package faulttest tests the built programs on a real kernel, under seeded random faults.
//
// Each round starts with a healthy cluster, injects faults and repairs them. Meanwhile, clients read and change the specification, and keep
// idle, busy and closing connections to IPv4 and IPv6 services, by direct routing and through tunnels. The test then checks from outside
// that:
//
//   - the cluster serves and accepts changes again, without an operator;
//   - all directors have the same specification and source, and their kernels have the same table;
//   - no connection has broken whose client and server stayed up;
//   - the active director counts as many active connections for each server as that server has sockets;
//   - a drain does not end while its server has connections, and ends when it has none;
//   - with -persistence, clients that a drain has moved stay on their new server through a crash, a handover and later faults;
//   - with -crowd, standbys become complete and listings rest while clients come and go. Drains end with and without agents after a
//     handover, and with agents after the faults;
//   - with leases, no ARP request for a VIP had two replies, the source has lost no acknowledged change, and reads and changes are
//     linearizable, given the outcomes that commands and the API have reported;
//   - in mode priority, an acknowledged change is lost only if the other side of a partition has made one, too.
//
// # Connections that may break
//
// In the following cases, no director can save a connection. The test logs how often each has occurred.
//
//   - No server has accepted the connection, as when its SYN arrives during an outage.
//   - The server has lost power, or its agent was stopped and has released the VIPs.
//   - The server was unreachable for a director that reached another one, which looks like a failure of the server. Connections to a
//     service with on_fail: weight_0 must survive this.
//   - The VIP has moved while the agent was dead or unreachable, and a director may have lacked the entry: the connection was not
//     synchronised before the round, or a director has lost its table since.
//   - A director may have lacked the entry, and the connection broke while two directors were active in mode priority.
//
// A director cannot see the end of a connection that broke in these cases, so it may still count it.
//
// While faults are injected, clients give up a handshake instead of retransmitting its SYN. If the server has weight 0 by then, IPVS
// schedules the SYN again and expires the first entry asynchronously, which can reset the new connection or leave two entries for it.
//
// # Running
//
// "make soak-faults" runs fresh seeds in both modes, and "make soak-upgrade" a rolling upgrade from an earlier commit. A seed determines
// the cluster and the faults, but not their timing relative to the daemons. To repeat one, after make:
//
//	go test -v -tags kernel -exec "$PWD/build/drover lab exec --" -run Random ./lab/faulttest -args -mode priority -seed 7 -rounds 6
//
// -only and -without select faults by name, and -programs tests another build. After a failure, the test prints a timeline with the faults,
// commands, logs, broken connections and their entries in the kernels. If a stall of the machine upsets a preparation, the test logs "SETUP
// REPEATED" and tries again, up to three times. It never repeats an assertion that has failed.
//
// -entries fills the tables with other established connections before each round. Before Linux 6.14, the test then avoids listings, and
// assumes that a director may have lacked any entry. There, and above 100,000 entries, the lease is 2 s. "make bench-connections"
// measures single events with such tables and the default lease.
//
// "make soak-events" checks the outage and the verdict for each row of a table of events, and "make bench-availability" compares the same
// rows with keepalived (CONTRIBUTING.md#the-table-of-events). "make soak-compare" plays these and other events beside the previous release
// (CONTRIBUTING.md#the-comparison-of-releases); its files begin with compare.
//
// All hosts share one kernel and its clock. A reboot therefore empties /run and changes the boot ID, but does not reset CLOCK_BOOTTIME.
package faulttest
