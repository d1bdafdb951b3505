// Package echo tests the paths that clients use, without clients.
//
// A node takes the route that it would use for a client, but writes a destination of its own network into the packet, so that the gateway
// sends it back. A packet socket receives the packet or its reply before any firewall or reverse path filter of this host.
//
// An echo to a VIP is a TCP segment without SYN. It passes the same routes and port filters as a client's SYN, but IPVS schedules no
// connection for it, and the kernel that holds the VIP replies with a reset. No program on a real server notices it.
//
// Many gateways never send packets back, so an echo only counts as lost after it has worked. One that stops doing so differs from a failed
// one in that it still reports a packet whose hop limit has expired.
//
// Firewalls log the echoes that they drop, so one that has never returned is rarely repeated.
package echo
