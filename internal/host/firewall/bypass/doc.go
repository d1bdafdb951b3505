// Package bypass decides whether the packets of a flow may bypass the firewall after one of them has passed it. It changes no rule.
//
// The packets in question are those that IPVS forwards with direct routing: TCP with ACK and without SYN, FIN or RST, and UDP, without
// fragments, IP options or extension headers. The firewall still gets all others, and a sample of these.
//
// That is safe if every rule that they can reach depends only on their flow. Logs, and the counters of rules that decide, may get the
// sample. Anything else is an obstacle, including every expression that this package does not know. A rule is irrelevant if the packets
// that reach it are dropped in any case.
//
// Package firewall proves the opposite, that a packet is dropped, from the output of nft and iptables-save. This package reads the kernel's
// own form of the rules instead: those programs may be missing, omit what they cannot translate, and take too long to run after each
// change. The rules of iptables are part of it, unless they belong to the legacy variant, which is an obstacle as a whole.
package bypass
