package initfiles

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/quoting"
)

// Values of [Cluster].Writes.
const (
	WritesOne = "one"
	WritesAll = "all"
)

const redisPort = 6379

// hasNewTCPService reports whether init writes a service for TCP.
func (c *Cluster) hasNewTCPService() bool { return !c.Floating && c.Import == nil && c.Protocol != UDP }

// isDatabase reports whether the service is a database that no check can ask for its role without an account.
func (c *Cluster) isDatabase() bool {
	return c.hasNewTCPService() && spec.IsDatabasePort(c.Port)
}

// NeedsWrites reports whether the operator must still choose which servers of a database get the clients.
func (c *Cluster) NeedsWrites() bool { return c.isDatabase() && len(c.Servers) > 1 && c.Writes == "" }

// followsRedisRole reports whether a check selects the primary of several Redis servers.
func (c *Cluster) followsRedisRole() bool {
	several := len(c.Servers) > 1 && c.Writes != WritesAll
	return several && c.hasNewTCPService() && c.Port == redisPort
}

// hasOneWriter reports whether only the first server gets clients. That includes the only server of a database, which may get replicas.
func (c *Cluster) hasOneWriter() bool {
	if c.Writes == "" {
		return c.isDatabase() && len(c.Servers) == 1 && !c.mixesFamilies()
	}
	return c.Writes == WritesOne && !c.followsRedisRole()
}

// mixesFamilies reports whether a service could not list a server, because its VIP is in the other address family.
func (c *Cluster) mixesFamilies() bool {
	return slices.ContainsFunc(c.Servers, func(n Node) bool {
		return slices.ContainsFunc(c.VIPs, func(vip netip.Addr) bool { return vip.Is4() != n.Address.Is4() })
	})
}

// checkWrites returns an error if the choice of the servers that get writes is missing or impossible.
func (c *Cluster) checkWrites() error {
	switch {
	case c.NeedsWrites():
		return errors.New("a database with several servers needs --writes one or --writes all")
	case c.Writes != "" && !c.hasNewTCPService():
		return errors.New("--writes is for the TCP service of a new site: remove it")
	case c.hasOneWriter() && !c.isDatabase():
		return fmt.Errorf("--writes one is for the usual ports of databases, not %d: name only the writer in --servers", c.Port)
	case c.hasOneWriter() && c.mixesFamilies():
		return errors.New("--writes one needs virtual IPs and real servers of the same address family")
	}
	return nil
}

// memberKeys returns the keys that select the real servers of a service. The others than a single writer never take over by themselves,
// because a replica that has not been promoted would reject writes, or diverge.
func (c *Cluster) memberKeys() []string {
	keys := []string{c.poolKey()}
	if len(c.Servers) > 1 { // a single server could never be drained
		keys = append(keys, "min_servers: 1")
	}
	if !c.hasOneWriter() {
		return keys
	}
	var servers []string
	for i, n := range c.Servers {
		weight := 0
		if i == 0 {
			weight = 1
		}
		servers = append(servers,
			fmt.Sprintf("{name: %s, address: %s, weight: %d}", quoting.YAML(n.Name), quoting.YAML(n.Address.String()), weight))
	}
	return append(keys, "real_servers: ["+strings.Join(servers, ", ")+"]")
}

// noOwnWeight is the line of an agent's file with which its server only gets clients while the service lists it with a weight.
const noOwnWeight = "\nweight: 0 # site.yaml names the server that gets the writes"

// agentKeys returns the lines with which an agent joins the pool.
func (c *Cluster) agentKeys() string {
	if c.hasOneWriter() {
		return c.poolKey() + noOwnWeight
	}
	return c.poolKey()
}

// writesAdvice describes which servers get the clients; "" unless that is a choice.
func (c *Cluster) writesAdvice() string {
	switch {
	case c.followsRedisRole() && len(c.Servers) == 2:
		return "Only the primary gets clients."
	case c.followsRedisRole():
		return "Only a primary with a connected replica gets clients. Set min-replicas-to-write 1 on each server."
	case c.hasOneWriter():
		return "Only " + c.Servers[0].Name + " gets clients, even if it fails. After you promote another server, swap their weights."
	case c.Writes == WritesAll:
		return "Every server gets writes, so each must accept them, and replicate them to the others."
	}
	return ""
}

// redisPrimary returns the service for the primary of a number of Redis servers.
func redisPrimary(servers int) recipeService {
	// A former primary that returns has no replica. With two servers, neither has its successor, so both pass, and only one gets clients.
	scheduler, expect := byLoad, `role:master\s+connected_slaves:[1-9]\d*\s+(min_slaves_good_slaves:[1-9]|slave0)`
	if servers == 2 {
		scheduler, expect = "scheduler: fo", "role:master"
	}
	return recipeService{keys: []string{scheduler, keepSessions}, check: "tcp", timing: often + ", selects_role: true", steps: []string{
		`{send: 'AUTH check none\r\nPING\r\n', expect: '\n\+PONG'}`,
		`{send: 'INFO replication\r\nQUIT\r\n', expect: '` + expect + `'}`,
	}}
}

// weightKey returns the line that keeps clients from a new member of a pool with a single writer; "" if none is needed. The weight of an
// agent applies to all its pools, so it returns an error for one with others.
func (s *Set) weightKey(host netip.Addr, pools []string) (string, error) {
	agent := s.find(host, agentFile)
	for i := range s.listed {
		svc := &s.listed[i]
		listed := slices.ContainsFunc(svc.RealServers, func(r spec.RealServer) bool { return r.Addr == host })
		member := agent != nil && slices.Contains(agent.pools, svc.Pool)
		joins := slices.Contains(pools, svc.Pool) && !member
		switch {
		case listed || !joins:
		case !svc.HasSingleWriter() || s.hasOwnWeights(svc.Pool):
		case agent != nil || len(pools) > 1:
			return "", fmt.Errorf("only one server of service %s may get writes: first add %s to its real_servers with weight 0", svc.Name, host)
		default:
			return noOwnWeight, nil
		}
	}
	return "", nil
}

// hasOwnWeights reports whether an agent of a pool has a weight, so that the service does not choose a single writer.
func (s *Set) hasOwnWeights(pool string) bool {
	return slices.ContainsFunc(s.nodes, func(n *existingNode) bool { return n.weight > 0 && slices.Contains(n.pools, pool) })
}
