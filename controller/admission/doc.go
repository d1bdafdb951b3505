// Package admission decides in the kernel which packets may reach the services and the other ports of the VIPs.
//
// It has three BPF filters, each of which is only attached while a site needs it:
//
//	drover_admit   lists and bans; runs before the shortcut and direct return, so that it also stops open connections
//	drover_closed  new connections to the ports of a closed VIP that have no service or listener
//	drover_flood   new flows while the connection table is full; package flood decides when
//
// A filter searches sorted tables of ranges, which never change. Each change loads a new program with new tables, and attaches it before
// it removes the old one. So a block list is replaced in one step, and the filters keep running while no director process does.
//
// No filter drops the checks and echoes of directors, which it recognises by their source together with their hop limit. An ICMP error
// is treated like a packet of the client that it quotes, whichever router has sent it.
package admission
