// Package realserver implements the agent of a real server in direct routing. A real server has the virtual IPs of its services, so that it
// accepts the packets that the director forwards unchanged. It must not answer ARP requests for them, otherwise clients bypass the director.
//
// The order of the steps is essential. The agent first applies the settings that keep the kernel silent, then adds the VIP, and then tests
// whether the running kernel answers for the VIP on any interface (see package arpproof). If it does,
// the agent removes the VIP again. Changes by other programs are reverted immediately. On shutdown the agent restores the original state in
// reverse order; a state file records it for the next process in case the agent is killed.
//
// agent.go has the loop. Its method pass calls the steps, which have a file each:
//
//	settings.go   the kernel settings that suppress ARP
//	tunnels.go    the tunnels in which directors send packets
//	device.go     the interface for the VIPs, and VIPs on other interfaces
//	bind.go       adding the VIPs
//	prove.go      the test that this host does not answer for them
//	release.go    removing them, also at a stop
//	status.go     the result
//
// This package knows no cluster. The packages below it:
//
//	agent            runs it: the file (api/agentconf), the API, and the membership in a cluster
//	kernel, tunnel   netlink: addresses, devices and tunnels
//	arpproof         the test whether the kernel answers
//	listening, load  what the agent reports to the directors: listeners, connections, load
//	keyfile, splice  keys of session tickets for the web server; direct return for distributors
package realserver
