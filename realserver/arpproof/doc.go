// Package arpproof tests whether this host's kernel answers ARP requests or neighbour solicitations for an address.
//
// A real server in direct routing has the virtual IP, but must never answer requests for it. Settings and addresses only suggest how the
// kernel behaves, so this package tests it: it injects a request into the kernel as if it had been received on an interface, and a packet
// socket verifies that it arrives and that no reply is sent. A second request is for an address of the interface, which the kernel must
// answer. The kernel processes received packets in order, so this reply proves that the first request was processed as well.
//
// The test does not affect other hosts. They never receive the requests. The replies go to a random Ethernet address, so no host learns from
// them. The requests have no sender address (RFC 5227), or a link-local one that exists only briefly.
//
// The requests are injected with a BPF program that runs on them in place of a driver (BPF_F_TEST_XDP_LIVE_FRAMES, Linux 5.18), which
// changes nothing on the host. On older kernels they pass through a temporary dummy interface with a rule that redirects outgoing packets
// (act_mirred). If neither works, the verdict is Unproven, with the reason.
package arpproof
