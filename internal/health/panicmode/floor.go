// Package panicmode decides which servers of a service or pool get new clients when too few are left. Only evidence and operators may take a
// service below its floor; a safeguard may not. Directors and distributors share this rule.
package panicmode

// Size returns the floor: the larger of minServers and half of servers, rounded up. servers excludes backups, drained servers and those
// that have left. The result may exceed servers.
func Size(minServers, servers int) int { return max(minServers, (servers+1)/2) }

// Pool counts the servers of a service or pool. Servers that an operator has drained, that have weight 0 or that have left do not count.
type Pool struct {
	MinServers int
	Serving    int // get new clients
	Held       int // pass their checks, but a safeguard keeps them out
	Failed     int // fail their checks, or have yet to pass them
	// Fallback is set if a sorry or backup server is available.
	Fallback bool
}

// Decision states which servers get new clients in addition to the serving ones. It never applies to a server that fails its checks.
type Decision struct {
	Floor int
	// Held is set if the held servers return. All of them do, because the next failure is likely during a rolling restart.
	Held bool
	// Stopping is set if the members that drain at their own request serve, because there is no other server.
	Stopping bool
}

// Decide applies the floor to a pool.
func Decide(p Pool) Decision {
	size := Size(p.MinServers, p.Serving+p.Held+p.Failed)
	return Decision{Floor: size, Held: p.Serving < size, Stopping: p.Serving+p.Held == 0 && !p.Fallback}
}
