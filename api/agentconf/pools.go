package agentconf

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// maxPools limits the pools of a real server.
const maxPools = 16

// AllPools returns the pools to which the real server belongs.
func (c *Config) AllPools() []string {
	if len(c.Pools) > 0 || c.Pool == "" {
		return c.Pools
	}
	return []string{c.Pool}
}

// readPools reads the key pool: one name, or a list.
func (c *Config) readPools(r *conf.Reader, raw conf.At[conf.List]) {
	if raw.Set && (len(raw.V) == 0 || len(raw.V) > maxPools) {
		r.Errorf(raw.Pos, "pool", "has %d names: must have 1 to %d", len(raw.V), maxPools)
		return
	}
	var names []string
	for _, v := range raw.V {
		switch {
		case !clusterconf.ValidName(v.Text):
			r.Errorf(v.Pos, "pool", "%q must be %s", v.Text, clusterconf.NameRule)
		case slices.Contains(names, v.Text):
			r.Errorf(v.Pos, "pool", "%q is listed twice", v.Text)
		}
		names = append(names, v.Text)
	}
	if len(names) > 0 {
		c.Pool = names[0]
	}
	if len(names) > 1 {
		c.Pools = names
	}
}
