package bypass

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// This file decodes the matches and targets of iptables, as include/uapi/linux/netfilter/xt_*.h defines them.

// flowMatches have one result for all packets of a flow. Those for extension headers find none, and those for sockets no socket.
var flowMatches = []string{"addrtype", "cgroup", "connlabel", "connmark", "devgroup", "dst", "frag", "hbh", "helper", "iprange",
	"ipv6header", "ipvs", "mark", "owner", "physdev", "pkttype", "rpfilter", "rt", "state", "tcpmss"}

// packetMatches keep no state.
var packetMatches = []string{"bpf", "connbytes", "dscp", "ecn", "hl", "length", "mac", "policy", "string", "time", "tos", "ttl", "u32"}

// The sizes of the structures, up to the last field that is read.
const tcpSize, udpSize, multiportSize, conntrackSize, setSize = 12, 9, 48, 148, 40

func decodeMatch(name string, revision uint32, info []byte) []step {
	switch fits := func(want string, size int) bool { return name == want && len(info) >= size }; {
	case name == "comment":
		return nil
	case name == "limit":
		return []step{limits}
	case fits("tcp", tcpSize):
		return decodeTCP(info)
	case fits("udp", udpSize):
		return decodePorts(info, info[8])
	case fits("multiport", multiportSize) && revision == 1:
		return []step{decodeMultiport(info)}
	case fits("conntrack", conntrackSize) && revision > 0 && !comparesExpiry(info):
		return []step{dependsOn(ofFlow)}
	case name == "set" && !comparesCounters(revision, info), slices.Contains(flowMatches, name):
		return []step{dependsOn(ofFlow)}
	case slices.Contains(packetMatches, name):
		return []step{dependsOn(ofPacket)}
	}
	return []step{keepsState("the match " + name)}
}

func comparesExpiry(info []byte) bool {
	const offFlags, expires = 146, 1 << 7 // xt_conntrack_mtinfo1 to 3
	return binary.NativeEndian.Uint16(info[offFlags:])&expires != 0
}

// comparesCounters reports whether a match for an ipset has options such as --packets-gt, which exist since revision 3.
func comparesCounters(revision uint32, info []byte) bool {
	const offCounters = 8
	if revision < 3 {
		return false
	}
	return len(info) < setSize || slices.ContainsFunc(info[offCounters:setSize], func(b byte) bool { return b != 0 })
}

// decodePorts decodes the ranges at the start of xt_tcp and xt_udp.
func decodePorts(info []byte, inverted byte) (steps []step) {
	const invertSource, invertDestination = 1, 2
	port := func(i int) uint16 { return binary.NativeEndian.Uint16(info[2*i:]) }
	if all := port(0) == 0 && port(1) == 0xffff; !all || inverted&invertSource != 0 {
		steps = append(steps, dependsOn(ofFlow))
	}
	return append(steps, compare(portOf, inverted&invertDestination != 0, portSpan(port(2), port(3))))
}

func decodeTCP(info []byte) []step {
	const invertFlags = 4
	option, mask, flags, inverted := info[8], info[9], info[10], info[11]
	steps := append(decodePorts(info, inverted),
		compare(constant(tcpFlags).masked([]byte{mask}, []byte{0}), inverted&invertFlags != 0, point(flags)))
	if option != 0 {
		steps = append(steps, dependsOn(ofPacket))
	}
	return steps
}

func decodeMultiport(info []byte) step {
	const destination, maxPorts, offPorts, offRanges, offInverted = 1, 15, 2, 32, 47
	if info[0] != destination {
		return dependsOn(ofFlow)
	}
	var list []span
	port := func(i int) uint16 { return binary.NativeEndian.Uint16(info[offPorts+2*i:]) }
	for i := 0; i < min(int(info[1]), maxPorts); i++ {
		first := port(i)
		if info[offRanges+i] != 0 {
			i++
		}
		list = append(list, portSpan(first, port(i)))
	}
	return compare(portOf, info[offInverted] != 0, merged(list)...)
}

func decodeTarget(name string) step {
	switch name {
	case "LOG", "NFLOG", "TRACE", "AUDIT":
		return logs
	case "REJECT":
		return decides(verdict{code: nfDrop})
	case "MARK", "CONNMARK", "CT", "NOTRACK", "TCPMSS":
		return acts()
	case "DNAT", "SNAT", "MASQUERADE", "REDIRECT", "NETMAP":
		return translates
	}
	return keepsState("the target " + name)
}

// iptables returns the program that manages a table; "" for nft.
func (t *table) iptables() string {
	if !t.hasBuiltinChain || !slices.Contains([]string{"raw", "mangle", "nat", "filter", "security"}, t.name) {
		return ""
	}
	return map[uint8]string{unix.NFPROTO_IPV4: "iptables", unix.NFPROTO_IPV6: "ip6tables"}[t.family]
}
