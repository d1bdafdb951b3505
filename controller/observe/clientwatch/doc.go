// Package clientwatch decides from clients' handshakes and from echoes whether clients are served.
//
// The director that serves a VIP makes all decisions about it, from its own observations and the echo reports of the other nodes, and
// reports them as problems, which reach the verdict of every director. The rules for handshakes are in votes.go and servers.go, those for
// echoes in paths.go. They are pure: only [Monitor] has sockets and a clock.
//
// Only clients that were served before can vote, once per address (IPv6: per /64). Floods, scanners and closed ports therefore raise no
// alarm, and neither does the end of traffic.
package clientwatch
