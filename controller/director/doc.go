// Package director implements a director of a cluster. It connects gossip, the election and the replicated specification with the reconcile
// loop of package controller.
//
// A director is built in two steps. [OpenCluster] reads what it has stored, and builds the gossip node, the election and the store of the
// specification. [New] adds the controller and all that needs the health checks. Each part only uses parts that were built before it, and
// none refers to the [Director], which runs them. These four have state of their own, and each answers one question:
//
//   - [Specification]: which VIPs and services are configured? The directors replicate it; the active one orders changes.
//   - [Members]: which real servers have joined the pools? Their agents announce them.
//   - [Eligibility]: what keeps this director from being active? Maintenance, an interface without carrier, a failed tracker.
//   - [Roles]: for which groups of VIPs is it active? The election decides, based on Eligibility, and Roles makes the
//     controller add VIPs to their interfaces, remove them, or hand them over.
//
// The controller programs IPVS according to the first two. Every two seconds, and after each change, the director announces its state to
// all nodes. It also evaluates the announcements of the others: a director that reaches no real server, or cannot use its IPVS table,
// leaves the VIPs to one that can.
//
// Other packages read [Membership], [Standings], [Planner], [RoleWatch] and [Spokesman], and act through [Maintenance] and [Voters]. The
// larger parts are internal packages: peers (the other directors), store (the specification on this director), changes (review and
// ordering), vipguard (which VIPs it may hold) and anycast.
package director
