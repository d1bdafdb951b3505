package gossip

import "slices"

// AllPools returns the pools of an agent.
func (a *Agent) AllPools() []string {
	if len(a.Pools) > 0 || a.Pool == "" {
		return a.Pools
	}
	return []string{a.Pool}
}

// InPool reports whether the agent is a member of a pool.
func (a *Agent) InPool(pool string) bool {
	return pool != "" && (pool == a.Pool || slices.Contains(a.Pools, pool))
}

// InAnyPool reports whether the agent is a member of one of pools.
func (a *Agent) InAnyPool(pools []string) bool { return slices.ContainsFunc(pools, a.InPool) }

// IsMember reports whether the agent announces a valid membership of a pool.
func (a *Agent) IsMember() bool { return a.Pool != "" && a.Address.IsValid() && a.Weight <= 65535 }
