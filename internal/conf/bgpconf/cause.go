package bgpconf

// Cause classifies the problem of a session, which is usually a setting at one end.
type Cause string

// Causes.
const (
	CauseAS           Cause = "as"            // one end expects a different AS
	CausePassword     Cause = "password"      // or a firewall: the router does not respond
	CausePort         Cause = "port"          // another program uses that port, or none
	CauseLocalAddress Cause = "local_address" // not an address of this host
	CauseMultihop     Cause = "multihop"      // the router is not on a network of this host
	CauseTTL          Cause = "ttl"           // the router may require TTL 255
	CauseMTU          Cause = "mtu"           // large messages are lost
	CauseLimit        Cause = "limit"         // the router accepts fewer routes
	CauseNeighbor     Cause = "neighbor"      // the router may not know this host
	CauseBFD          Cause = "bfd"           // BFD is down
	CauseBFDTaken     Cause = "bfd_taken"     // another program on this host uses BFD
	CauseRoutes       Cause = "routes"        // the router sends routes
	CauseRouter       Cause = "router"        // the router has its own reason
	CauseUnreachable  Cause = "unreachable"   // no route to the router
)
