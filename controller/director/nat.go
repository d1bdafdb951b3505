package director

import (
	"os"
	"path/filepath"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/nat"
	"github.com/drover-lb/drover/internal/host/sysctl"
)

// eventsFile is in the data directory of each director that has run with 0.10.
const eventsFile = "events.jsonl"

// openNAT reads whether this director is a gateway. served is the result of [store.ReadServed] from before the store was opened.
func (c *Cluster) openNAT(served func() *spec.Spec) {
	c.nat = nat.Open(nat.Options{DataDir: c.o.DataDir, Sysctls: os.DirFS(sysctl.DefaultRoot), Log: c.log, ServedNAT: func() bool {
		stored := []*spec.Spec{served(), c.store.WithSources(declarationsOf(&c.store.Written().Spec))}
		_, err := os.Stat(filepath.Join(c.o.DataDir, eventsFile))
		storesNoSpec := !c.Settings.Standalone && !c.store.Replicated() // its file is the only evidence
		if c.store.Replicated() || (storesNoSpec && err == nil) {
			stored = append(stored, &c.store.Written().Spec)
		}
		for _, s := range stored {
			if len(sysctls.NATServers(s)) > 0 {
				return true
			}
		}
		return false
	}})
	c.nat.Update(&c.Own().Director)
}

// declarationsOf returns a specification with nothing but the sources of s.
func declarationsOf(s *spec.Spec) *spec.Spec { return &spec.Spec{Sources: s.Sources} }

// missingForNAT6 returns the value of [gossip.Director].MissingForNAT6.
func (c *Cluster) missingForNAT6() []string { return c.nat.MissingForIPv6(&c.Own().Director) }

// reportNAT publishes what the operator must do or decide for NAT on this director.
func (c *Cluster) reportNAT() error {
	f, _ := c.store.InForce()
	c.nat.Update(&c.Own().Director)
	return gossip.Report(c.Node, "nat", c.nat.Problems(c.Settings.Name, f)...)
}

// rejectUnforwardedNAT returns an error if a new file introduces NAT for IPv6, and this host could not forward its replies.
func (c *Cluster) rejectUnforwardedNAT(next *spec.File) error {
	missing := c.nat.MissingForIPv6(&next.Director)
	if len(missing) > 0 && nat.AddsIPv6(&c.store.Written().Spec, &next.Spec) {
		return nat.Refusal(c.Settings.Name, missing)
	}
	return nil
}
