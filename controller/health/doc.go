// Package health monitors real servers and decides which of them receive traffic.
//
// Each probe of a real server returns a result. Consecutive results determine the state of the server ([Track]), the states of all servers
// of a service determine a verdict for each ([View]), and [Table.Wanted] returns the IPVS table for a spec and a view. All of these are
// pure functions of values and times. [Engine] runs them, with one goroutine that owns all states, one timer for the next event, and a
// limited number of running probes. A [healthcheck.Poller] runs plain TCP and HTTP probes on that goroutine; all others get their own.
//
// # The weight of a real server
//
// It is calculated in this order, from the configuration to the kernel:
//
//  1. [spec.RealServer].Weight is the configured one.
//  2. Checks may assign another one (weigh), and the service's pool determines the share that the server gets, during a slow start or
//     because of its load: a [Portion].
//  3. [Facts.Weight] combines this with the state of the server, its drain and the sorry server. [Table.Wanted] has all results,
//     after it has selected the backup servers, and [DivideShares] has scaled the weights of each pool to its share.
//  4. plan.Diff compares them with the kernel's table, and package controller/kernel writes the differences.
//
// # Unknown servers
//
// A server without results keeps its state in the kernel. So a director that restarts or takes over does not interrupt working traffic, and
// a new server receives traffic after its first successful probe.
//
// # Servers that are kept
//
// A server that is down stays in use in two cases. Panic mode keeps servers that all respond too late, or that have all stopped replying at
// once, because this host may have lost its network; a [*ReplyError] proves that it has not. A trial keeps the servers that were up before
// a check was added or altered, until that check passes on any server, because it may contain a typing error.
//
// # Established connections
//
// Removing a server from the table resets its connections, so a server that is down first gets weight 0. It is removed after two steps, in
// which standby directors follow the active one:
//
//  1. Its failure is confirmed, and counts for flap_hold; until then it is [Verdict.Provisional]. It must have failed as often as its check
//     requires. A silent one must also have stayed silent while another server of the service replied, or for a grace period if none does.
//  2. Its [Fault] has lasted for as long as the [spec.ResetRule] of the service requires; until then it is [Verdict.Retained].
//
// # The VIP path
//
// With direct routing, a probe of the real server's own address does not show whether the server has the VIP and whether the service listens
// on it. So by default probes are sent to the VIP, through the specific server. A [healthcheck.Prober] that supports this itself is used if
// [Options].Direct returns true; package dnat implements it.
//
// For servers that it does not support ([healthcheck.TableError]), IPVS is used: the probe has a firewall mark, and the kernel's table has
// a service for that mark with only this server. IPVS handles packets that a host itself sends (NF_INET_LOCAL_OUT), and looks up services
// by mark before services by address (ip_vs_service_find in net/netfilter/ipvs/ip_vs_ctl.c). These services are private: [Engine.Private]
// returns them, and they are hidden from users. Such a probe starts only when its service is in the kernel; otherwise the packet could
// reach any server.
package health
