// Package firewall reads the rules of iptables and nftables, and traces packets through them. It changes nothing.
//
// Conditions that are unsupported, or unknown for the packet, count as if they let it pass. A packet that a trace reports as dropped is
// therefore certainly dropped.
package firewall
