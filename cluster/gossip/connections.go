package gossip

import (
	"net/netip"

	"github.com/drover-lb/drover/cluster/gossip/stream"
)

// Recall requests the TCP connections of a real server to VIPs.
type Recall struct {
	VIPs []netip.Addr `json:"vips"`
	// Translated has addresses and ports of the server itself, to which a director may have forwarded connections with NAT.
	Translated []netip.AddrPort `json:"translated,omitempty"`
	// Stream requests the response in chunks; see [Recalled.Chunk]. Only the last one has Ports and More.
	Stream *stream.Cursor `json:"stream,omitempty"`
}

// Recalled is the response to a Recall.
type Recalled struct {
	Connections []Connection `json:"connections"`
	More        int          `json:"more,omitempty"`       // positive if the list may be incomplete
	Translated  []Connection `json:"translated,omitempty"` // see [Recall]
	// Ports has the ports of the VIPs on which the host listens, or which it translates for containers. Connections to others may exist
	// without the agent seeing them.
	Ports []uint16 `json:"ports,omitempty"`
}

// Connection is a TCP connection of a real server. The JSON names are short because there may be many connections.
type Connection struct {
	Client  netip.AddrPort `json:"c"`
	Virtual netip.AddrPort `json:"v"`
	Closed  bool           `json:"f,omitempty"` // closed by the client, which sends no more data
	HeardMS int64          `json:"h,omitempty"` // milliseconds since the last packet of the client
}

// TableRequest requests the table of connections in the kernel of a director.
type TableRequest struct {
	// Received has the groups that the requesting director has taken over, if it already has a table from this one. A director that is being
	// stopped waits for that.
	Received []string `json:"received,omitempty"`
	// Stream requests the response in chunks; see [TableResponse.Chunk].
	Stream *stream.Cursor `json:"stream,omitempty"`
	// Urgent is set if the requesting director may lack connections, rather than comparing them as a routine.
	Urgent bool `json:"urgent,omitempty"`
	// WithoutTCP requests only persistence templates and UDP flows.
	WithoutTCP bool `json:"without_tcp,omitempty"`
	// WithoutCopies omits the established connections to anycast VIPs that another director has scheduled.
	WithoutCopies bool `json:"without_copies,omitempty"`
}

// TableResponse is the response to a TableRequest.
type TableResponse struct {
	Entries []TableEntry `json:"entries"`
	// HeldMS has the groups for which the table is complete, with the milliseconds since the director has given them up; 0 if it holds them.
	HeldMS map[string]int64 `json:"held_ms,omitempty"`
	// Inexact is set if the kernel can have skipped entries, because others have expired during the listing.
	Inexact bool `json:"inexact,omitempty"`
}

// TableEntry is a connection or a persistence template in the kernel of a director.
type TableEntry struct {
	Protocol    uint16         `json:"p"`
	Client      netip.AddrPort `json:"c"`
	Virtual     netip.AddrPort `json:"v"`
	Destination netip.AddrPort `json:"d"`
	State       string         `json:"s"`
	IdleMS      int64          `json:"i,omitempty"` // since its last packet, at least; can be negative
	// Copied is set for an established connection that another director has scheduled.
	Copied bool `json:"copied,omitempty"`
}
