// Package arp announces addresses on a link, and queries who uses an address.
//
// An [Announcer] sends gratuitous ARP and unsolicited neighbour advertisements for a set of addresses. A new address is announced with a
// burst, because frames can be lost, and because switches and hosts differ in the frames that they accept. A slow refresh follows. [Prober]
// returns every MAC that claims an address. In direct routing, only one may claim a virtual IP: that of the active director.
//
// Package frame below it encodes and decodes the frames, without sockets.
package arp
