// Package doctor diagnoses a host of a cluster: a director, a real server or a distributor, or several of them.
//
// [Read] collects [Facts]: kernel settings, interfaces, files, the hosts that answer for virtual IPs, and so on. Each reader has a time
// limit, and [Facts.Missed] lists what could not be checked. [Examine] is a pure function from facts to findings. Each [Finding] contains
// the problem, its effect, and the command that fixes it. [Finding.Apply] runs fixes that cannot cause harm.
//
// The doctor only examines the host on which it runs. It only sends ARP requests and neighbour solicitations for virtual IPs, and pings and
// connections to the nodes in the configuration of this host.
package doctor
