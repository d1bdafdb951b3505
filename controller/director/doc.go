// Package director implements a director of a cluster. It connects gossip, the election and the replicated specification with the reconcile
// loop of package controller.
//
// A [Director] has four parts. Each has its own state and answers one question:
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
// [New] builds each part from its inputs, and no part refers to the Director. The larger ones are internal packages: peers (the other
// directors), store (the specification on this director), changes (review and ordering), custody (which VIPs it may hold) and anycast.
package director
