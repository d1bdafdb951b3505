package listening

import (
	"fmt"
	"net/netip"
	"time"
)

// Connection is a TCP connection of this host.
type Connection struct {
	Client, Local   netip.AddrPort
	State           State
	Retransmissions uint8         // of data that the client has not acknowledged
	Heard           time.Duration // time since the last packet from the client; 0 during the handshake
}

// State is the state of a TCP connection (include/net/tcp_states.h).
type State uint8

const (
	Established State = 1
	SynReceived State = 3
	FinWait1    State = 4
	FinWait2    State = 5
	CloseWait   State = 8
	LastAck     State = 9
	Closing     State = 11
)

// String returns the name that ss(8) uses.
func (s State) String() string {
	switch s {
	case Established:
		return "ESTAB"
	case SynReceived:
		return "SYN-RECV"
	case FinWait1:
		return "FIN-WAIT-1"
	case FinWait2:
		return "FIN-WAIT-2"
	case CloseWait:
		return "CLOSE-WAIT"
	case LastAck:
		return "LAST-ACK"
	case Closing:
		return "CLOSING"
	}
	return fmt.Sprintf("State(%d)", uint8(s))
}

// unanswered is the number of retransmissions after which the client of a connection that this host has closed is considered gone. That
// takes about 6 s: the first is sent after 200 ms, and the interval doubles each time (RFC 6298 section 5.5). It happens if a client had
// received all data before a new director learned of its connection, so that its last acknowledgement was lost there. The kernel itself
// would continue for minutes (tcp_orphan_retries).
const unanswered = 5

// Live reports whether the client may still send data or waits for data from this host.
func (c *Connection) Live() bool {
	switch c.State {
	case SynReceived, Established, CloseWait:
		return true
	case FinWait1, Closing, LastAck: // data or a FIN from this host is in transit
		return c.Retransmissions < unanswered
	}
	return false // FinWait2: the client has received everything
}

// ClientClosed reports whether the client has closed its side of the connection.
func (c *Connection) ClientClosed() bool {
	return c.State == CloseWait || c.State == Closing || c.State == LastAck
}

// String describes the connection and its state.
func (c *Connection) String() string {
	return fmt.Sprintf("%s to %s, %s, %d retransmissions", c.Client, c.Local, c.State, c.Retransmissions)
}
