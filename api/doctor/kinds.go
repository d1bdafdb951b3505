package doctor

var (
	allRoles  = Roles()
	directors = []Role{Director}
	addressed = []Role{Director, RealServer}
)

// ConfigurationFile is the ID of findings about invalid files.
const ConfigurationFile = "configuration-file"

// VIPSubnet is the ID of findings about a VIP whose subnet is on another interface.
const VIPSubnet = "vip-subnet"

// kinds is also the source of the table in the manual.
var kinds []Kind

func init() { // the checks refer to nothing here, but the compiler cannot know
	kinds = []Kind{
		{ConfigurationFile, allRoles, "the file of a daemon is invalid", false, invalidFiles, indirect},
		{"daemon", allRoles, "a daemon has a configuration file, but does not run", false, stoppedDaemons, indirect},
		{"at-boot", allRoles, "a daemon runs, but is not enabled at boot", false, notEnabledAtBoot, indirect},
		{"kernel", addressed, "the kernel does not support a feature that the configuration uses", false, missingFeatures, indirect},
		{"module", directors, "the kernel lacks IPVS, or a scheduler that a service names", true, missingModules, hurts},
		{"setting", allRoles, "a kernel setting differs from what the daemon needs; a running daemon corrects most of them itself",
			true, wrongSettings, indirect},
		{"arp-ignore", addressed, "`arp_ignore` is too high: the host does not answer for an address of its own", true, arpIgnore, watched},
		{"rp-filter", addressed, "the reverse path filter drops packets to a virtual IP, because replies leave through another interface",
			true, rpFilter, watched},
		{"ipv6-off", addressed, "IPv6 is disabled on an interface that needs an IPv6 virtual IP", true, disabledIPv6, hurts},
		{"interface", allRoles, "an interface that the files name is missing or down, or has no carrier", false, unusableInterfaces, hurts},
		{VIPSubnet, directors, "a virtual IP is configured for one interface, but its subnet is on another",
			false, vipsOutsideSubnets, watched},
		{"arp-off", directors, "ARP is disabled on the interface of a virtual IP", false, disabledARP, watched},
		{"ipvlan", []Role{RealServer}, "the interface of a real server has the type ipvlan, which directly routed packets do not reach",
			false, ipvlanInterfaces, watched},
		{"lro", []Role{Director, Distributor},
			"an interface merges incoming packets (large receive offload), so IPVS or direct return cannot forward them",
			true, enabledLRO, watched},
		{"file-mode", allRoles, "other users can read a key, or write to a file or socket that controls the cluster",
			true, fileModes, indirect},
		{scriptUsersID, directors, "checks may run any program on this director, because its file does not list the permitted commands",
			false, scriptUsers, indirect},
		{"route", directors, "a real server in direct routing is behind a router, or cannot be reached at all",
			false, indirectServers, hurts},
		{"sorry-server", directors, "a sorry server lacks the virtual IP, is down, or does not listen on the port of the service",
			false, unusableSorryServers, indirect},
		{"udp-send", directors, "the `send` of a UDP check has a backslash, which is only an escape in `steps`",
			false, literalBackslashes, indirect},
		{"speaker", directors, "`drover-speaker` does not respond, so virtual IPs are not advertised", false, speakerDown, hurts},
		{"router", directors, "a router that `bgp: peers` names has no session with this director", false, missingSessions, indirect},
		{"vip-near", directors, "an anycast virtual IP is in a subnet of this director, whose hosts resolve it by ARP",
			false, anycastVIPInSubnet, indirect},
		{"server-here", directors, "a real server of an anycast service is a director", false, directorsAsServers, indirect},
		{"vip-elsewhere", addressed, "a virtual IP is on the wrong interface, and the host answers for it there",
			false, misplacedVIPs, hurts},
		{"program", addressed, "a configured program or password file is missing, or the sandbox makes it fail",
			false, missingPrograms, indirect},
		{"vip-netmask", allRoles, "an address on `lo` has the netmask of a subnet, so the host cannot reach that subnet",
			false, wideNetmasks, watched},
		{"kube-proxy", directors, "the director is a Kubernetes node, and kube-proxy takes the packets of Services before IPVS sees them",
			false, directorOnNode, hurts},
		{"firewall-port", allRoles,
			"the firewall drops new connections to a service or a listener, or messages from other nodes or from routers",
			false, droppedConnections, traced},
		{"firewall-invalid", directors, "the firewall drops packets to a virtual IP that connection tracking considers INVALID",
			false, droppedInvalid, traced},
		{"firewall-limit", directors, "a firewall rule that limits new connections counts every packet to a virtual IP",
			false, limitedPackets, hurts},
		{"firewall-icmp", directors, "the firewall drops the ICMP errors that path MTU discovery needs for a virtual IP",
			false, droppedICMP, hurts},
		{"firewall-divert", directors, "a rule takes the packets of a service before IPVS sees them, or changes the mark of several ports",
			false, divertedPackets, traced},
		{"firewall-forward", directors, "the firewall drops packets that IPVS forwards, or the replies of real servers with masquerading",
			false, droppedForwarding, traced},
		{"firewall-tunnel", []Role{RealServer}, "the firewall drops the packets of a tunnel", false, droppedTunnels, traced},
		{"fwmark", directors, "no rule sets the mark of a service by firewall mark", false, unmarkedServices, hurts},
		{"nat-client", directors, "a client is in the subnet of a real server with masquerading", false, nearbyClients, hurts},
		{"nat-gateway", directors, "the replies of a real server with masquerading bypass the director", false, missingReplies, hurts},
		{"source-nat", directors, "a rule sets up source NAT, but the connections of the service are not tracked",
			true, brokenSourceNAT, traced},
		{"connection-table", directors, "the hash table of IPVS is too small for its connections (`conn_tab_bits`)",
			false, smallConnectionTable, indirect},
		{"conntrack", allRoles, "the connection tracking table is nearly full; then the kernel drops new connections",
			true, fullConntrack, watched},
		{"address-duplicate", allRoles, "several hosts have the address of a node or a real server", false, duplicateAddresses, hurts},
		{"voter", allRoles, "another voter of the cluster cannot be reached", false, unreachableVoters, indirect},
		{"voter-name", addressed, "a node has the address of a voter but another name, so it has no vote", false, misnamedVoter, indirect},
		{"cluster-address", allRoles, "no interface has the address of this node in the cluster", false, missingClusterAddress, indirect},
		{"cluster-key", allRoles, "another voter does not accept the key or the label of this node", false, rejectedKey, indirect},
		{"voter-far", allRoles, "another voter responds so late that leases expire before they are renewed", false, slowVoters, indirect},
		{"mtu", allRoles, "packets as large as the interface allows do not reach another node", false, lostLargePackets, indirect},
		{"tunnel-mtu", addressed, "the path between a director and a real server has a smaller MTU than the tunnel assumes",
			false, narrowTunnels, hurts},
		{"vip-none", []Role{RealServer}, "a member of a pool has no virtual IP", false, memberWithoutVIP, indirect},
		{"vip-silent", addressed, "no host answers for a virtual IP", false, unansweredVIPs, hurts},
		{"vip-contested", addressed, "several hosts answer for a virtual IP", false, contestedVIPs, hurts},
		{"clock", allRoles, "the time of day is not synchronised", false, unsynchronisedClock, indirect},
		{"open-files", []Role{Distributor}, "the limit of open files of the distributor allows few connections",
			false, lowFileLimit, indirect},
		{"source-ports", []Role{Distributor}, "few local ports are available for connections to real servers",
			true, fewSourcePorts, indirect},
	}
}
