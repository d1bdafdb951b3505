// Package directreturn is the protocol between a distributor and the agent on its host, for pools with return: direct.
//
// The distributor connects to a server, holds back the ClientHello, and passes both sockets to the agent in an [Offer]. The agent adds
// inactive entries on its own host and on the server's, and sends an [Answer]. Only the distributor decides: if it sends the ClientHello
// with [CommitTTL], that packet activates the entries on its way. Otherwise it relays the connection, and they have no effect. No crash or
// delay of an agent can therefore splice a connection that is being relayed.
package directreturn

import "time"

const (
	// CommitTTL is the TTL or hop limit that marks the distributor's segments of a spliced connection. No routed packet has it.
	CommitTTL = 255
	// RelayTTL is the TTL of connections that may still be relayed, whatever the default of the host.
	RelayTTL = 64
	// CommitLimit is the time after an offer from which the distributor must not splice the connection.
	CommitLimit = time.Second
)
