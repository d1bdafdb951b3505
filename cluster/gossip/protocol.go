package gossip

import (
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// Kinds of messages and requests. Nodes reject the requests that their release lacks.
const (
	KindLease         byte = 1  // datagrams of package election
	KindReplica       byte = 2  // requests of package replica
	KindHandover      byte = 3  // requests for another active director
	KindChange        byte = 4  // requests for a change of the specification
	KindTable         byte = 5  // requests for the kernel's table of a director
	KindHeartbeat     byte = 6  // datagrams of agents, JSON of Heartbeat
	KindRecall        byte = 7  // requests for a stream of the connections of a real server, JSON of Recall
	KindTickets       byte = 8  // requests of package keyshare
	KindDistribution  byte = 9  // requests of distributors for their configuration, without a payload
	KindCertificates  byte = 10 // requests among distributors
	KindSourceReplica byte = 11 // requests of package replica for a source, after its name and a newline
	KindSourceChange  byte = 12 // like KindChange, for a source
	KindConnections   byte = 13 // requests for a stream of the connections in the kernel of a director, JSON of TableRequest
	KindReach         byte = 14 // requests that a director try real servers now, without a payload; the response is JSON of Reach
	KindCrossCheck    byte = 15 // requests that a director probe real servers whose checks fail on another one
	KindPreview       byte = 20 // requests that a distributor or an agent check a change
	KindDrain         byte = 21 // like KindChange, for a drain without content
	KindDoctor        byte = 22 // requests of directors for the findings of drover doctor on a host, without a payload
	KindClients       byte = 23 // requests of directors that verify a change
	KindEvents        byte = 30 // requests for the events of a director
	KindSelf          byte = 35 // requests of agents for the state and the drains of their own hosts
	KindSplice        byte = 40 // datagrams of package directreturn, between the agents of a distributor and of its servers
)

// Kinds of requests among directors about clients.
const (
	KindBans           byte = 50 // for the bans that the sender lacks
	KindFetchBans      byte = 51 // that the receiver fetch the bans of the sender
	KindWhoIsConnected byte = 52 // for the clients in the connection table
)

// Calls. Those with the types of a component are declared there.
const (
	DistributionCall = Call[[]byte, *Distribution](KindDistribution)
	CertificatesCall = Call[CertificatesRequest, []byte](KindCertificates) // the response to a challenge is empty
	PreviewCall      = Call[Preview, Previewed](KindPreview)
	ClientsCall      = Call[outcome.Query, outcome.Report](KindClients)
)

// Records of directors. Those with the type of a component are declared there.
const (
	DirectorRecord   Record[Director]   = "director"
	ListedRecord     Record[Listed]     = "listed"
	HoldingRecord    Record[Holding]    = "holding"
	ActivityRecord   Record[Activity]   = "activity"
	QuorumRecord     Record[Quorum]     = "quorum"
	TrackersRecord   Record[Trackers]   = "trackers"
	TicketsRecord    Record[TicketKeys] = "tickets"
	DigestsRecord    Record[Digests]    = "digests"
	RememberedRecord Record[[]string]   = "remembered" // the members that a director only knows from its disk

	HealthKey = "health" // of a Record[health.Shared]; neither package may import the other
)

// Records of voters.
const (
	VotersRecord   Record[Voters]   = "voters" // also of directors that do not vote
	GatewaysRecord Record[Gateways] = "gateways"
	RestartRecord  Record[Restart]  = "restart"
	SilentRecord   Record[bool]     = "silent" // true while a voter grants nothing after its start
)

// Records of agents and distributors.
const (
	AgentRecord        Record[Agent]              = "agent"
	PortsRecord        Record[[]string]           = "ports"         // the open ones of [Director.PortLists], such as "TCP 192.0.2.10:443"
	DirectReturnRecord Record[DirectReturn]       = "direct-return" // only of agents that a distributor needs
	ServerRecord       Record[admin.TicketServer] = "tickets-server"
	DistributorRecord  Record[Distributing]       = "distributor"
	KeysRecord         Record[[]string]           = "spec-keys" // like [Director.Keys], of a distributor
	CertificatesRecord Record[Certificates]       = "certificates"
)
