package directreturn

// Reason is why a connection is relayed. The values are sent between versions, so new ones come last.
type Reason uint8

// Reasons; see [Describe].
const (
	None Reason = iota
	NotTLS
	ProxyProtocol
	AddressFamily
	Stopping
	NoAgent
	HostUnfit
	NotVIP
	Tunnel
	NotAdjacent
	NoServerAgent
	ServerUnfit
	Rejected
	NoRoute
	RepliesLost
	Options
	MTU
	EarlyData
	Full
	Timeout
	LocalClient
	Unproven
	Unknown
	// Reasons is the number of reasons.
	Reasons
)

var reasons = [Reasons]struct{ code, text string }{
	None:          {"", ""},
	NotTLS:        {"not_tls", "the connection has no ClientHello"},
	ProxyProtocol: {"proxy_protocol", "the client is a proxy that has sent a PROXY header"},
	AddressFamily: {"address_family", "client and server use different address families"},
	Stopping:      {"stopping", "the distributor was stopping"},
	NoAgent:       {"no_agent", "the agent on this host is not running, not in a cluster, or does not respond"},
	HostUnfit:     {"host_unfit", "the agent on this host cannot run its filters or prepare its interfaces: see its log"},
	NotVIP:        {"not_vip", "the client has not connected to a VIP, or NAT has changed the address"},
	Tunnel:        {"tunnel", "this host receives clients through a tunnel"},
	NotAdjacent:   {"not_adjacent", "the server is not another host on an Ethernet network of this one"},
	NoServerAgent: {"no_server_agent", "the server has no agent that supports direct return, or it does not respond"},
	ServerUnfit:   {"server_unfit", "the server's agent cannot run its filters: see its log"},
	Rejected:      {"rejected", "the server's agent rejects the addresses: this host must get the VIP as a member of a director's pool"},
	NoRoute:       {"no_route", "the server has no unambiguous Ethernet route from the VIP to the client: see its routes and rules"},
	RepliesLost:   {"replies_lost", "clients have not acknowledged direct replies: check source address filters on the path from the server"},
	Options:       {"tcp_options", "the two connections differ in SACK, ECN or timestamps"},
	MTU:           {"mtu", "a link or route of the server has a smaller MTU than the client's connection"},
	EarlyData:     {"early_data", "the client or the server has sent more data, or closed, before the splice"},
	Full:          {"full", "a table or queue of an agent is full"},
	Timeout:       {"timeout", "the agents have not confirmed in time"},
	LocalClient:   {"local_client", "the client is on this host"},
	Unproven:      {"unproven", "clients have not yet acknowledged the previous direct replies on this path"},
	Unknown:       {"unknown", "an agent has a reason that this version does not know"},
}

// String returns the code for metrics and the status.
func (r Reason) String() string { return reasons[min(r, Unknown)].code }

// Describe returns a sentence for the code of a reason, or "".
func Describe(code string) string {
	for _, r := range reasons {
		if r.code == code {
			return r.text
		}
	}
	return ""
}
