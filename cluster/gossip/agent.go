package gossip

import (
	"bytes"
	"net/netip"
	"strconv"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

// Agent is the state that a real server announces in a replicated record.
type Agent struct {
	Pool     string     `json:"pool,omitempty"`
	Address  netip.Addr `json:"address"`
	Weight   uint32     `json:"weight"`
	Draining bool       `json:"draining,omitempty"`
	// DrainingSince is when the agent started to request a drain, Drain the number of seconds that it waits for its connections.
	DrainingSince time.Time    `json:"draining_since,omitzero"`
	Drain         float64      `json:"drain_seconds,omitempty"`
	VIPs          []AgentVIP   `json:"vips"`
	Foreign       []netip.Addr `json:"foreign,omitempty"`
	// Down has the reasons why services are down on the host, by service such as "TCP 192.0.2.10:80".
	Down map[string]string `json:"down,omitempty"`
	// Closed has the services without checks whose listener has disappeared. They are not in Down, whose readers apply no floor.
	Closed []string `json:"closed,omitempty"`
	// Repairs has the latest changes by other programs that the agent has reverted, newest last.
	Repairs []admin.Repair `json:"repairs,omitempty"`
	// SecondAddress is the address of the host in the other family, if it has one.
	SecondAddress netip.Addr `json:"second_address,omitzero"`
	// Pools has all pools if there are several. Pool is then the first one.
	//
	// Remnant of 0.10: it takes an agent without Pool for no member, so Pools cannot replace that field.
	Pools []string `json:"pools,omitempty"`
	// FittedMTU is the MTU to which the agent has fitted the MSS of tunnelled connections.
	FittedMTU admin.FittedMTU `json:"fitted_mtu,omitzero"`
}

// Addresses returns the addresses of the host: one, or one of each family.
func (a *Agent) Addresses() []netip.Addr {
	if a.SecondAddress.IsValid() {
		return []netip.Addr{a.Address, a.SecondAddress}
	}
	return []netip.Addr{a.Address}
}

// AgentVIP is the state of a VIP on a real server.
type AgentVIP struct {
	Address netip.Addr `json:"address"`
	Phase   string     `json:"phase"`
	Ready   bool       `json:"ready"` // bound, with ARP suppressed
	Reason  string     `json:"reason,omitempty"`
}

// MinHeartbeatInterval is the interval of heartbeats from the agent of a real server to the directors, in a cluster of up to a
// hundred nodes.
const MinHeartbeatInterval = 200 * time.Millisecond

// HeartbeatStep divides all heartbeat intervals: agents send heartbeats in the loop that checks their services.
const HeartbeatStep = 100 * time.Millisecond

// HeartbeatInterval returns the interval of heartbeats in a cluster of that many nodes. It limits the heartbeats that a director
// receives to about 500 per second. It is a multiple of HeartbeatStep.
func HeartbeatInterval(nodes int) time.Duration {
	every := max(MinHeartbeatInterval, time.Duration(nodes)*MinHeartbeatInterval/100)
	return (every + HeartbeatStep - 1) / HeartbeatStep * HeartbeatStep
}

// Heartbeat is the heartbeat that the agent of a real server sends to the directors in a datagram, every EveryMS milliseconds and whenever
// its state changes.
type Heartbeat struct {
	Address netip.Addr `json:"address"`
	EveryMS int64      `json:"every_ms,omitempty"` // 0: MinHeartbeatInterval
	// Last means that no further heartbeats follow because no service needs them; the host is healthy.
	Last bool `json:"last,omitempty"`
	// Down has the reasons why services are down on the host, by service such as "TCP 192.0.2.10:80".
	Down map[string]string `json:"down,omitempty"`
	// DownInRecord is set instead of Down if that exceeds a datagram. [Agent].Down has it, slightly later.
	DownInRecord bool `json:"down_in_record,omitempty"`
	// Load is the load of the host in thousandths, where 1000 means fully used; nil if it is not or cannot be measured.
	Load *int64 `json:"load,omitempty"`
	// SecondAddress is as in [Agent].
	SecondAddress netip.Addr `json:"second_address,omitzero"`
	// Gossip is the address of the agent's node, for a director that has restarted and does not know it yet.
	Gossip netip.AddrPort `json:"gossip,omitzero"`
	// Sent orders the heartbeats of an agent: microseconds since 1970. It must be the last field; see [CutSent].
	Sent int64 `json:"sent,omitempty"`
}

// Every returns the interval of heartbeats, between MinHeartbeatInterval and ten seconds.
func (b *Heartbeat) Every() time.Duration {
	return min(max(MinHeartbeatInterval, time.Duration(b.EveryMS)*time.Millisecond), 10*time.Second)
}

// CutSent splits the JSON of a [Heartbeat] into the text before Sent, and its value. text is nil unless that is the last field.
func CutSent(message []byte) (text []byte, sent int64) {
	rest, closed := bytes.CutSuffix(message, []byte("}"))
	colon := bytes.LastIndexByte(rest, ':')
	text, named := bytes.CutSuffix(rest[:colon+1], []byte(`,"sent":`))
	sent, err := strconv.ParseInt(string(rest[colon+1:]), 10, 64)
	if !closed || !named || err != nil {
		return nil, 0
	}
	return text, sent
}
