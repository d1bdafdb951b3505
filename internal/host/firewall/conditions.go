package firewall

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// This file has the conditions that iptables and nftables share.

func unknown(*Packet) answer { return maybe }

func ofState(negated bool, states []string) match {
	return func(p *Packet) answer { return is(slices.Contains(states, p.State)).not(negated) }
}

func ofProtocol(negated bool, names []string) match {
	numbers := map[string]string{"6": "tcp", "17": "udp", "132": "sctp", "0": "all", "ipencap": "4", "ipv4": "4", "ipv6": "41", "gre": "47",
		"1": ICMP4, "58": ICMP6, "icmpv6": ICMP6}
	return func(p *Packet) answer {
		return is(slices.ContainsFunc(names, func(n string) bool {
			n = cmp.Or(numbers[n], n)
			return n == p.Protocol || n == "all"
		})).not(negated)
	}
}

func ofLink(negated bool, names []string) match {
	return func(p *Packet) answer {
		if p.Link == "" {
			if slices.Equal(names, []string{"lo"}) { // packets come from another host
				return no.not(negated)
			}
			return maybe
		}
		return is(slices.ContainsFunc(names, func(n string) bool {
			start, wild := strings.CutSuffix(strings.ReplaceAll(n, "*", "+"), "+")
			return n == p.Link || (wild && strings.HasPrefix(p.Link, start))
		})).not(negated)
	}
}

func ofPort(negated bool, ranges [][2]uint16) match {
	return func(p *Packet) answer {
		if p.Protocol == ICMP4 || p.Protocol == ICMP6 {
			return no
		}
		if p.Port == 0 {
			return maybe
		}
		return is(slices.ContainsFunc(ranges, func(r [2]uint16) bool { return r[0] <= p.Port && p.Port <= r[1] })).not(negated)
	}
}

// ofAddr matches the destination or the source address.
func ofAddr(to, negated bool, list []netip.Prefix) match {
	return func(p *Packet) answer {
		a := p.From
		if to {
			a = p.To
		}
		if !a.IsValid() {
			return maybe
		}
		return is(slices.ContainsFunc(list, func(n netip.Prefix) bool { return n.Contains(a) })).not(negated)
	}
}

// ofKind matches the type of the destination address: local or multicast.
func ofKind(negated bool, kinds []string) match {
	return func(p *Packet) answer {
		if p.Hooks != nil { // a forwarded packet may be for a VIP or for another host
			return maybe
		}
		kind := "local"
		if p.To.IsMulticast() {
			kind = "multicast"
		}
		return is(slices.Contains(kinds, kind)).not(negated)
	}
}

// ofReversePath matches packets that pass a strict reverse path test. Those from a tunnel never do.
func ofReversePath(negated bool) match {
	return func(p *Packet) answer {
		if p.Tunnelled {
			return no.not(negated)
		}
		return maybe
	}
}

// tcpFlags has the flags of TCP by their names in lower case.
var tcpFlags = map[string]uint8{"fin": 1, "syn": 2, "rst": 4, "psh": 8, "ack": ACK, "urg": 32, "ecn": 64, "cwr": 128, "all": 63, "none": 0}

// ACK is the flag of TCP.
const ACK = 16

// ofFlags matches TCP packets whose flags within a mask are one of the values.
func ofFlags(negated bool, mask uint8, values ...uint8) match {
	return func(p *Packet) answer {
		switch {
		case p.Protocol != "tcp":
			return no
		case p.Flags == 0:
			return maybe
		}
		return is(slices.Contains(values, p.Flags&mask)).not(negated)
	}
}

// ofOutput matches the outgoing interface.
func ofOutput(negated bool, names []string) match {
	link := ofLink(negated, names)
	return func(p *Packet) answer { return link(&Packet{Link: p.Out}) }
}

// ofSourcePort matches the source port.
func ofSourcePort(negated bool, ranges [][2]uint16) match {
	port := ofPort(negated, ranges)
	return func(p *Packet) answer { return port(&Packet{Port: p.SourcePort}) }
}

// ofOriginalDest matches the destination address of a packet before IPVS has rewritten it.
func ofOriginalDest(negated bool, list []netip.Prefix) match {
	addr := ofAddr(true, negated, list)
	return func(p *Packet) answer { return addr(&Packet{To: p.VIP}) }
}

// ofIPVS matches packets that IPVS has forwarded, if the condition applies to them.
func ofIPVS(applies bool) match {
	return func(p *Packet) answer {
		if !p.VIP.IsValid() {
			return maybe
		}
		return is(applies)
	}
}

// The protocols of ICMP, as [Packet] names them.
const (
	ICMP4 = "icmp"
	ICMP6 = "ipv6-icmp"
)

// tooBig has the ways to write the type of the error that path MTU discovery needs, by protocol.
var tooBig = map[string][]string{
	ICMP4: {"destination-unreachable", "3", "3/4", "fragmentation-needed", "any", "255"},
	ICMP6: {"packet-too-big", "2", "2/0"},
}

// TooBigType returns the name of the type of the error that path MTU discovery needs. protocol is [ICMP4] or [ICMP6].
func TooBigType(protocol string) string { return tooBig[protocol][0] }

// ofICMPType matches the type of an ICMP message. Only the messages of [tooBig] are traced.
func ofICMPType(protocol string, negated bool, types []string) match {
	return func(p *Packet) answer {
		if p.Protocol != protocol {
			return no
		}
		return is(slices.ContainsFunc(types, func(t string) bool { return slices.Contains(tooBig[protocol], t) })).not(negated)
	}
}
