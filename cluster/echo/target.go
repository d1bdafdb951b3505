package echo

import (
	"net/netip"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/ipvs"
)

// Record has the [Report] of a node.
const Record gossip.Record[Report] = "echoes"

// Report is what a node publishes about its echoes.
type Report struct {
	// Enabled is set by a director that sends echoes. Agents send theirs while all live directors that publish a report have set it.
	Enabled bool `json:"enabled,omitempty"`
	// Filters is set by a director with a reverse path filter, which drops IPv4 packets from sources to which it has no route.
	Filters bool `json:"filters,omitempty"`
	// Routed is set by a director that has seen clients outside its subnets.
	Routed  bool     `json:"routed,omitempty"`
	Results []Result `json:"results,omitempty"`
	// Steady has the VIPs at which a director serves steady clients, and whether these are behind a gateway.
	Steady map[netip.Addr]bool `json:"steady,omitempty"`
}

// Kind is the path that an echo tests.
type Kind string

// Kinds of echoes.
const (
	Gateway  Kind = "gateway"   // a datagram from this host's address through the gateway to that address
	FromVIP  Kind = "from_vip"  // the same from a VIP, like a reply to a client
	ToVIP    Kind = "to_vip"    // a TCP segment through the gateway to a port of a VIP
	ToServer Kind = "to_server" // the same straight to a real server, as IPVS would forward it
	FirstHop Kind = "first_hop" // an ICMP request that expires at the gateway, which reports that only while it routes
	ToPort   Kind = "to_port"   // a SYN straight to a real server, and a reset that keeps its program from noticing the connection
)

// Target identifies an echo.
type Target struct {
	Kind Kind `json:"kind"`
	// VIP has a port for ToVIP, ToServer and ToPort. For Gateway and FirstHop, it is the unspecified address of a family.
	VIP netip.AddrPort `json:"vip"`
	// Reset sends RST instead of ACK. It gets no reply, but IPVS ignores it even with net.ipv4.vs.sloppy_tcp.
	Reset bool `json:"reset,omitempty"`
	// Server is the address of the real server, for ToServer and ToPort.
	Server netip.Addr `json:"server,omitzero"`
}

// GatewayOf returns the target of kind Gateway for the family of an address.
func GatewayOf(a netip.Addr) Target {
	if a.Is4() {
		return Target{Kind: Gateway, VIP: netip.AddrPortFrom(netip.IPv4Unspecified(), 0)}
	}
	return Target{Kind: Gateway, VIP: netip.AddrPortFrom(netip.IPv6Unspecified(), 0)}
}

// FirstHopOf returns the target of kind FirstHop for the family of an address.
func FirstHopOf(a netip.Addr) Target { return Target{Kind: FirstHop, VIP: GatewayOf(a).VIP} }

// Probe is an echo to send.
type Probe struct {
	Target
	// Responder identifies the director that serves the VIP; "" for this one. An echo is unverified again when another director takes
	// over. It stays verified when this one does, because the packet and its path up to the gateway are the same.
	Responder string
	// Sharers identifies the other directors that serve an anycast VIP. When they change, the echo may go to another one.
	Sharers string
	// Exclusive is set if only this host may serve the VIP. A reply from another host, or from a firewall that rejects, is then a loss.
	Exclusive bool
	Via       ipvs.Destination // for ToServer and ToPort
	// InService is set while the real server gets clients. Like every change of a probe, that starts a new trial.
	InService bool
	// Required is set if it is a fault that the echo does not return. Its trial has no end, so that a repair is noticed.
	Required bool
}

// State is the state of an echo.
type State string

// States of echoes.
const (
	Pending    State = "pending"    // there is no result yet
	Unverified State = "unverified" // it has never returned
	OK         State = "ok"
	Lost       State = "lost" // it used to return
	// Closed and NeverOpen replace Lost and Unverified while an echo of kind ToPort is reset.
	Closed    State = "closed"
	NeverOpen State = "never_open"
)

// Result is the state of an echo.
type Result struct {
	Target
	State State `json:"state"`
	// Mirrored is set if the echo has a [Probe.Responder].
	Mirrored bool `json:"mirrored,omitempty"`
	// Gateway is the next hop towards clients; invalid if there is no route with one.
	Gateway netip.Addr `json:"gateway,omitzero"`
	// Before is the next hop with which a lost echo last returned.
	Before netip.Addr `json:"before,omitzero"`
	// AnsweredBy has the addresses of the neighbour that replies to a lost echo with [Probe.Exclusive] instead of this host.
	AnsweredBy []netip.Addr `json:"answered_by,omitempty"`
	// Overruled is set by a director for a lost echo of kind Gateway if clients were served through that gateway since.
	Overruled bool `json:"overruled,omitempty"`
	// Interrupted is set by a director for a lost echo of kind Gateway if the traffic of clients ended when it was lost.
	Interrupted bool `json:"interrupted,omitempty"`
}

// Rerouted reports whether a lost echo has another route than when it last returned, or none.
func (r *Result) Rerouted() bool { return r.State == Lost && r.Gateway != r.Before }

const (
	// maxLosses is the number of consecutive echoes, one per round, that must fail to return.
	maxLosses = 4
	// takeoverLosses is the number of losses that the failure of the previous director can explain.
	takeoverLosses = 20
	// An echo that has never returned is sent for trialRounds after a change, and then once in retryRounds. A round can last 1.05 s.
	trialRounds, retryRounds = 28, 20 * 60
)

// reply is what has arrived for an echo.
type reply uint8

const (
	missing  reply = iota
	returned       // the echo itself
	answered       // a reply from its destination, or from a host that pretends to be that
	refused        // a SYN was reset
)

// track is the history of one echo.
type track struct {
	Probe
	token      uint32
	gateway    netip.Addr // at the last attempt
	before     netip.Addr // at the last success
	answeredBy []netip.Addr
	verified   bool
	losses     int
	refusals   int    // among the last losses, in a row
	awaited    bool   // it was sent in the last round
	due        uint64 // the round in which it is sent next
	path       path
	age        uint64 // rounds since the last change of the probe or its path
}

// path is the way by which an echo leaves this host.
type path struct {
	route
	withheld bool // a firewall might report the echo as a LAND attack
}

// startTrial makes the echo due, even if it has never returned.
func (t *track) startTrial() { t.age, t.due = 0, 0 }

// isDue reports whether the echo must be sent in a round.
func (t *track) isDue(round uint64) bool {
	if t.age < trialRounds || t.verified || t.refusals > 0 || t.Required {
		return round >= t.due
	}
	return t.age%retryRounds == 0
}

// update applies a new version of the probe.
func (t *track) update(p *Probe) {
	if p.Responder != t.Responder || p.Sharers != t.Sharers {
		t.verified = t.verified && t.losses < takeoverLosses && p.Responder == "" && p.Sharers == t.Sharers
		t.losses, t.awaited, t.due = 0, false, 0
	}
	if t.Probe != *p {
		t.startTrial()
	}
	t.Probe = *p
}

// settle records whether the echo has returned since the last round. A late one counts, too. pause is the number of rounds between echoes
// while nothing changes.
func (t *track) settle(r reply, round, pause uint64) {
	// A server that forwards an echo back does not have the VIP. An echo for another director can return here while the VIP moves, which
	// does not show that this other director would ever answer it.
	ok := r == returned && !t.Server.IsValid() && (t.Responder == "" || t.verified) || r == answered && !t.Exclusive
	switch {
	case ok:
		t.verified, t.losses, t.refusals, t.before = true, 0, 0, t.gateway
	case t.awaited && r == refused:
		t.losses++
		t.refusals++
	case t.awaited:
		t.losses++
		t.refusals = 0
	}
	if t.Kind == Gateway || t.Kind == FirstHop { // they explain the loss of others, and so must not lag behind
		pause = minPause
	}
	if t.awaited && (ok || t.losses >= maxLosses || t.Kind == FirstHop) { // routers limit the rate of their ICMP errors
		t.due = round + pause - 1
	}
	t.awaited = false
}

func (t *track) result() Result {
	r := Result{Target: t.Target, State: OK, Mirrored: t.Responder != "", Gateway: t.gateway}
	switch {
	case t.refusals >= maxLosses && t.verified:
		r.State = Closed
	case t.refusals >= maxLosses:
		r.State = NeverOpen
	case t.verified && t.losses >= maxLosses:
		r.State, r.Before, r.AnsweredBy = Lost, t.before, t.answeredBy
	case t.losses >= maxLosses:
		r.State = Unverified
	case !t.verified:
		r.State = Pending
	}
	return r
}
