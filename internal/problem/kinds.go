package problem

import "time"

// Kinds of problems that leave clients unserved.
var (
	VIPDown = define(Kind{Code: "vip_not_served", Severity: Critical, Noun: "VIP", Phrase: "not served",
		Manual: "no director is active for a VIP, its interface is down, or no router has a route to it"})
	TwoActive = define(Kind{Code: "two_active", Severity: Critical, Phrase: "two active directors", Grace: 15 * time.Second,
		Manual: "two directors report that they are active for a group. Until then, the code is `handover`"})
	ServiceDown = define(Kind{Code: "service_down", Severity: Critical, Noun: "service", Phrase: "out",
		Manual: "no real server is up, all answer too late, the sorry server is active, or the address is neither a VIP nor on an " +
			"interface of a live director. On a real server: that server is down"})
	ServerUnreachable = define(Kind{Code: "server_unreachable", Severity: Critical, Noun: "real server", Phrase: "in service but unreachable",
		Manual: "the clients of one real server fail while others serve; degraded while the scheduler avoids it. Or the agent of a pool " +
			"member is unreachable, and the service has no checks"})
	NoListeners = define(Kind{Code: "no_distributor", Severity: Critical, Phrase: "no distributor has a valid configuration",
		Manual: "the specification has listeners, but no distributor runs. Or a host has a VIP without services, and its distributor is " +
			"down"})
	PoolDown = define(Kind{Code: "pool_down", Severity: Critical, Noun: "pool", Phrase: "out", Undoes: true,
		Manual: "a distributor has no available server in a pool. If nothing uses the pool, all of its problems are notices"})
	TableUnreachable = define(Kind{Code: "table_unreachable", Severity: Critical, Phrase: "IPVS table unreachable",
		Manual: "the active director cannot read or change its IPVS table"})
	VIPNotReady = define(Kind{Code: "vip_not_ready", Severity: Critical, Noun: "VIP", Phrase: "not ready",
		Manual: "only on a real server: its agent has not bound a VIP with ARP suppressed"})
	ClientsDropped = define(Kind{Code: "clients_dropped", Severity: CriticalIfActive, Phrase: "a director cannot serve clients",
		Manual: "a director lacks a filter that a service needs"})
	PortDown = define(Kind{Code: "port_down", Severity: Critical, Phrase: "a tracked port responds on no host",
		Manual: "the [tracker](../floating-address.md#trackers) of a port at which a floating address has served clients fails on every " +
			"host that could have it"})
	ClientsFailing = define(Kind{Code: "clients_failing", Severity: Critical, Phrase: "clients fail",
		Manual: "the connections of many recent clients fail, or their [requests at a distributor](#failing-requests)"})
	ClientsRefused = define(Kind{Code: "clients_refused", Severity: Critical, Phrase: "new clients are refused",
		Manual: "all real servers of a service have reached their `upper_threshold`"})
	VIPUnreachable = define(Kind{Code: "vip_unreachable", Severity: Critical, Phrase: "a VIP is unreachable",
		Manual: "echoes to a VIP no longer pass the gateway; degraded while established connections make progress"})
	ReturnPath = define(Kind{Code: "return_path", Severity: Critical, Phrase: "replies do not reach clients",
		Manual: "echoes from a VIP no longer pass the gateway; degraded if that only affects some real servers, or while established " +
			"connections make progress"})
	CertificateExpired = define(Kind{Code: "certificate_expired", Severity: Critical, Noun: "certificate", Phrase: "not valid",
		Manual: "a [certificate](#certificates) has expired, or is not valid yet; degraded unless that is known to fail clients"})
	NoReplies = define(Kind{Code: "no_replies", Severity: Critical, Phrase: "clients get no replies",
		Manual: "only in a verification: no reply passes the director on a new NAT path"})
)

// Kinds of problems in which a part has failed, or the next failure would affect clients.
var (
	NoActive = define(Kind{Code: "no_active", Severity: Degraded, Phrase: "no active director",
		Routine: true,
		Manual:  "no director is active for a group without leased VIPs"})
	Handover = define(Kind{Code: "handover", Severity: Degraded, Phrase: "handover in progress",
		Manual: "a VIP is moving to another director, or a tracked program is starting"})
	VIPClaimed = define(Kind{Code: "vip_claimed", Severity: Degraded, Noun: "VIP", Phrase: "claimed by another host",
		Manual: "another host has claimed a VIP in the last 30 s, or a real server answers for it instead of the director"})
	VIPStatic = define(Kind{Code: "vip_static", Severity: Degraded, Phrase: "a VIP cannot move", Grace: 15 * time.Second,
		Manual: "another program has [added a VIP permanently](../troubleshooting.md#virtual-ips) on one of several directors"})
	StandbyUnavailable = define(Kind{Code: "standby_unavailable", Severity: Degraded, Noun: "director", Phrase: "unable to take over",
		Routine: true,
		Manual:  "a configured director is down, in maintenance, or otherwise not eligible"})
	QuorumAtRisk = define(Kind{Code: "quorum_at_risk", Severity: Degraded, Phrase: "no voter to spare",
		Routine: true,
		Manual:  "the failure of one more voter would end the majority"})
	FailoverAtRisk = define(Kind{Code: "failover_at_risk", Severity: Degraded, Phrase: "a failover would fail", Grace: 15 * time.Second,
		Manual: "enough voters are alive, but the loss of one host would end the lease: a vote is ignored, blocked or routed through a VIP, " +
			"or the voters would reject the standby"})
	WithoutMajority = define(Kind{Code: "without_majority", Severity: Degraded, Phrase: "serving without a majority",
		Manual: "a director serves [without a majority](../guarantees.md#without-a-majority), and accepts no changes"})
	TrackerFails = define(Kind{Code: "tracker_fails", Severity: Degraded, Noun: "tracker", Phrase: "failing on the active director",
		Manual: "a tracker fails on the active director, or on all standbys"})
	ServersUnreachable = define(Kind{Code: "servers_unreachable", Severity: Degraded, Phrase: "no real server replies",
		Manual: "a service has no checks, and the active director reaches none of the real servers that it has tried"})
	HookFailed = define(Kind{Code: "hook_failed", Severity: Degraded, Noun: "role hook", Phrase: "failed",
		Manual: "a role hook has failed"})
	RouterDown = define(Kind{Code: "router_down", Severity: Degraded, Noun: "BGP session", Phrase: "down",
		Manual: "a BGP session is down"})
	Routing = define(Kind{Code: "routing", Severity: Degraded, Phrase: "anycast routing impaired",
		Routine: true,
		Manual:  "a BGP session is unstable, a director is not preferred, or the tables of the directors differ"})
	ServerDown = define(Kind{Code: "server_down", Severity: Degraded, Noun: "real server", Phrase: "out",
		Manual: "a real server of a service has failed; it counts once. Drained servers, and members that have left their pool, do not " +
			"count"})
	NoRedundancy = define(Kind{Code: "no_redundancy", Severity: Degraded, Phrase: "too few real servers",
		Routine: true,
		Manual:  "only one of several real servers is in service, or fewer than `min_servers`"})
	BackupInUse = define(Kind{Code: "backup_in_use", Severity: Degraded, Noun: "service", Phrase: "on backup servers", Undoes: true,
		Manual: "[backup servers](../services.md#backup-servers) get the clients of a service, because no other server is healthy"})
	CheckUnproven = define(Kind{Code: "check_unproven", Severity: Degraded, Phrase: "a changed check has never passed", Undoes: true,
		Manual: "a [changed check](../changes.md#change-a-check) or tracker has never passed"})
	OldPath = define(Kind{Code: "old_path", Severity: Degraded, Noun: "service", Phrase: "still on the old path", Undoes: true,
		Manual: "a real server stays on its old forwarding, tunnel or port, because the [new path](../networks.md#changing-the-forwarding) " +
			"does not work"})
	DistributorDown = define(Kind{Code: "distributor_down", Severity: Degraded, Noun: "distributor", Phrase: "down",
		Routine: true,
		Manual:  "a distributor is unreachable, or one on the host of a standby director was stopped"})
	PoolImpaired = define(Kind{Code: "pool_impaired", Severity: Degraded, Noun: "real server", Phrase: "out",
		Manual: "like `server_down`, in a pool of a distributor"})
	RepliesLost = define(Kind{Code: "replies_lost", Severity: Degraded, Phrase: "direct replies are lost",
		Manual: "the direct replies of a distributor's pool do not reach clients"})
	Rejected = define(Kind{Code: "configuration_rejected", Severity: Degraded, Phrase: "new configuration rejected", Undoes: true,
		Manual: "a daemon rejects its new configuration"})
	Unenforceable = define(Kind{Code: "restriction_unenforceable", Severity: Degraded, Phrase: "a restriction cannot be enforced",
		Manual: "a daemon has started with a restriction that would not apply, such as an empty list of clients. It closes what the " +
			"restriction was meant for until the line is corrected"})
	Access = define(Kind{Code: "access", Severity: Degraded, Noun: "problem", Phrase: "in the files of the API",
		Manual: "a director has an invalid line in its [users file](../automation.md#users-and-roles), or cannot load a file of " +
			"`http: tls`"})
	DirectorsDiffer = define(Kind{Code: "directors_differ", Severity: Degraded, Phrase: "directors differ", Grace: 10 * time.Second,
		Manual: "the directors have different VIPs or services in their files, or different users, `client_ca` or settings for a source; " +
			"or only some have a sink for incidents. " +
			"Interfaces, netmasks, sorry servers, and the `bind`, `mark`, commands and files of checks may differ"})
	Network = define(Kind{Code: "network", Severity: Degraded, Noun: "network problem", Phrase: "found",
		Manual: "the network is not set up for a service, or the subnet of a VIP is on another interface than the VIP"})
	Host = define(Kind{Code: "host", Severity: Degraded, Phrase: "kernel not in the desired state",
		Manual: "the kernel rejects a change or setting, or the fence or a filter of an agent does not run"})
	Draining = define(Kind{Code: "draining", Severity: Degraded, Phrase: "draining",
		Manual: "only on a real server: its agent is draining, or the directors drain it"})
	Warning = define(Kind{Code: "warning", Severity: Degraded, Noun: "warning", Phrase: "to resolve",
		Manual: "a distributor has a warning. On directors, only its rejected certificate, password and revocation files count"})
	Empty = define(Kind{Code: "empty", Severity: Degraded, Phrase: "nothing is configured",
		Manual: "there are no VIPs, services or pools"})
	PacketsDropped = define(Kind{Code: "packets_dropped", Severity: Degraded, Phrase: "a host drops packets of clients",
		Manual: "`drover doctor` would find that the firewall, source NAT, connection tracking, `rp_filter`, ARP settings, a netmask or LRO " +
			"hurt clients. Nodes check this every 10 s. It is critical on the active director, unless a rule may only affect some " +
			"clients. `rp_filter` only counts once a client behind a router was seen"})
	ClientsMissing = define(Kind{Code: "clients_missing", Severity: Degraded, Phrase: "no clients since a takeover",
		Manual: "a VIP had steady clients before a takeover, and none for 15 s after it. It ends when one is served, or an echo to the VIP " +
			"returns"})
	TimeoutsChanged = define(Kind{Code: "timeouts_changed", Severity: Degraded, Phrase: "timeouts of connections were shortened",
		Manual: "another program has shortened a timeout of IPVS since the director started, and the specification does not set it. A " +
			"longer one has no effect"})
	StandbyPath = define(Kind{Code: "standby_path", Severity: Degraded, Phrase: "a standby could not serve",
		Manual: "the gateway or a real server answers the echoes of the active director, but not a standby's"})
	SorryServer = define(Kind{Code: "sorry_server", Severity: Degraded, Phrase: "a sorry server could not serve",
		Manual: "a sorry server on another host does not accept the echoes of the active director, which sends up to 32 of them. A firewall " +
			"may drop those for other protocols than TCP, and for IPv6 without NAT, so these only cause a notice until one was answered"})
	Storage = define(Kind{Code: "storage", Severity: Degraded, Phrase: "changes cannot be stored",
		Manual: "a disk rejects changes, or a write has not ended after 5 s"})
	PortClosed = define(Kind{Code: "port_closed", Severity: Degraded, Phrase: "a port is closed on a real server",
		Manual: "a real server does not listen on one port of a [list](../services.md#several-ports), although it did, or another server " +
			"does"})
	CheckFilter = define(Kind{Code: "check_filter", Severity: Degraded, Phrase: "a BPF filter does not run",
		Manual: "the [BPF filter](../where-it-runs.md#other-bpf-programs) for the replies to a director's checks does not run"})
	ResetFilter = define(Kind{Code: "reset_filter", Severity: Degraded, Phrase: "a BPF filter does not run",
		Manual: "the BPF filter that suppresses resets during a handover does not run"})
	ClientFilter = define(Kind{Code: "client_filter", Severity: Degraded, Phrase: "a director cannot refuse clients",
		Manual: "a director serves without enforcing [bans, closed ports, or the limit against floods](../clients.md)"})
	TableFull = define(Kind{Code: "table_full", Severity: Degraded, Phrase: "the connection table fills the memory",
		Manual: "the connection table [nears the memory](../clients.md#floods) of the smallest director; critical while new flows are refused"})
	TunnelSources = define(Kind{Code: "tunnel_sources", Severity: Degraded, Phrase: "too many tunnel sources",
		Manual: "tunnels have more source addresses than agents accept"})
	SourceStale = define(Kind{Code: "source_stale", Severity: Degraded, Phrase: "a source is not maintained",
		Manual: "the program of a [source](../automation.md#services-that-a-program-owns) has stopped"})
	SourceFailing = define(Kind{Code: "source_failing", Severity: Degraded, Phrase: "the program of a source fails",
		Manual: "the program of a source reports a problem"})
	SourceContested = define(Kind{Code: "source_contested", Severity: Degraded, Phrase: "two programs write one source",
		Manual: "the program of a source runs twice with different settings"})
	SourceNotServed = define(Kind{Code: "source_not_served", Severity: Degraded, Phrase: "a source is not served", Grace: 10 * time.Second,
		Manual: "a director has lost its copy of a source, or cannot use the newest version"})
	NameConflict = define(Kind{Code: "name_conflict", Severity: Degraded, Phrase: "two nodes have one name", Grace: 10 * time.Second,
		Manual: "two nodes have the same name. It ends some minutes after the second has stopped"})
	SyncBlocked = define(Kind{Code: "sync_blocked", Severity: Degraded, Phrase: "sync datagrams do not arrive",
		Manual: "a director has received no sync datagram for 30 s although another one has connections. It is a notice if agents " +
			"would restore all of them, or if all services use `mh`"})
	SyncUnreachable = define(Kind{Code: "sync_unreachable", Severity: Degraded, Phrase: "connections are not synchronised",
		Grace: 10 * time.Second,
		Manual: "directors in different subnets cannot synchronise connections, and a service that is not anycast has another scheduler " +
			"than `mh`"})
	LookupFails = define(Kind{Code: "lookup_fails", Severity: Degraded, Noun: "host name", Phrase: "not resolved",
		Manual: "a distributor has been unable to resolve the name of a real server for 10 s, and uses its last known addresses"})
	CertificateExpires = define(Kind{Code: "certificate_expires", Severity: Degraded, Noun: "certificate", Phrase: "about to expire",
		Manual: "a [certificate](#certificates) expires within 14 days, or within a quarter of its lifetime if that is shorter"})
	OrderFailed = define(Kind{Code: "certificate_order_failed", Severity: Degraded, Noun: "certificate", Phrase: "not issued",
		Manual: "the last ACME order for a name has failed"})
	ChecksCannotRun = define(Kind{Code: "checks_cannot_run", Severity: Degraded, Phrase: "checks cannot run", Grace: 5 * time.Second,
		Manual: "a director or distributor lacks the `bind` address of a check, file descriptors or local ports, or does not " +
			"[permit its command](../security.md#permitted-commands). The real servers keep their state. " +
			"A director also reports a missing program, user or TLS file of a check, which then fails"})
	DirectorBlind = define(Kind{Code: "director_blind", Severity: Degraded, Phrase: "checks differ between directors",
		Manual: "the checks of a service fail for all real servers on a [blind director](../services.md#checks-in-a-cluster), but pass on " +
			"another one"})
	DaemonFault = define(Kind{Code: "daemon_fault", Severity: Degraded, Phrase: "a part of a daemon fails", Grace: 10 * time.Second,
		Manual: "a daemon keeps failing at a task, such as announcing VIPs, writing the access log or serving its API"})
	NotJoined = define(Kind{Code: "not_joined", Severity: Degraded, Phrase: "not in the cluster",
		Manual: "only on a real server: its agent has not reached the cluster a minute after its start"})
)

// Kinds of problems that do not affect the verdict.
var (
	Remark = define(Kind{Code: "notice", Severity: Notice,
		Manual: "other warnings"})
	PoolUnused = define(Kind{Code: "pool_unused", Severity: Notice, Phrase: "its pool is not used",
		Manual: "no service or distributor has the pool of an agent a minute after its start; degraded on that real server"})
	NeverServed = define(Kind{Code: "never_served", Severity: Notice, Phrase: "no client was served",
		Manual: "a service has never served a client, and attempts fail; critical if no real server has a default route"})
	NetworkBlocked = define(Kind{Code: "network_blocked", Severity: Notice,
		Manual: "the connections from one public network do not reach IPVS, as after a ban in a director's firewall, and most clients are " +
			"served"})
	TrafficEnded = define(Kind{Code: "traffic_ended", Severity: Notice,
		Manual: "heavy traffic has stopped"})
	NotWatched = define(Kind{Code: "not_watched", Severity: Notice,
		Manual: "this kernel cannot watch clients, or the echoes of a path do not return"})
	RestartPending = define(Kind{Code: "restart_pending", Severity: Notice,
		Manual: "a file has changes that wait for a restart"})
	BlockingDrain = define(Kind{Code: "blocking_drain", Severity: Notice,
		Manual: "the drain of a listed server keeps out a pool member with its address and another name"})
	MemberLost = define(Kind{Code: "member_lost", Severity: Notice,
		Manual: "the agent and the checks of a pool member fail, so `drover server delete` can forget it"})
	InheritedGateway = define(Kind{Code: "inherited_gateway", Severity: Notice,
		Manual: "a director [forwards between all its networks](../networks.md#forwarding-on-the-director) because it served NAT before " +
			"its upgrade, and its file does not set `gateway`"})
	SourceFilter = define(Kind{Code: "source_filter", Severity: Notice,
		Manual: "the [BPF filter](../where-it-runs.md#other-bpf-programs) that drops outside packets from a director's own addresses does " +
			"not run"})
	ProbeLimit = define(Kind{Code: "probe_limit", Severity: Notice,
		Manual: "the checks of sources exceed their limit"})
)

// Kinds that share the code of another, with their own summary.
var (
	NoDistributor            = NoListeners.variant("", "no distributor is running")
	HolderWithoutDistributor = NoListeners.variant("", "no distributor at the VIP")
	TrackerStarting          = Handover.variant("", "a program is starting")
	StandbyTrackerFails      = TrackerFails.variant("tracker", "failing on the standby")
	ServerFails              = ServerUnreachable.variant("", "a real server fails its clients")
	AnycastTrackerFails      = TrackerFails.variant("tracker", "failing on another director")
	AnycastPath              = StandbyPath.variant("", "a director cannot serve its share")
	PortBlocked              = StandbyUnavailable.variant("", "the cluster port is blocked")
	VIPBypassed              = VIPClaimed.variant("", "a real server receives all clients")
	DirectorHangs            = Host.variant("", "a director does not respond")
	WrongInterface           = Network.variant("", "a VIP is on the wrong interface")
	TrackerUnproven          = CheckUnproven.variant("", "a changed tracker has never passed")
)

// causes has the kinds that can explain other problems, each before its own consequences.
var causes = []*Kind{NameConflict, Network, PacketsDropped, VIPStatic, Storage, TableUnreachable, ClientsDropped, Host, CheckFilter,
	ChecksCannotRun, DirectorBlind, LookupFails, OrderFailed, CertificateExpired}
