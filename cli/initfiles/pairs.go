package initfiles

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/phrase"
)

// loneServices returns the imported services that several directors would all send to a single real server. In many pairs, each host's
// file lists another one, but only one file is imported.
func (c *Cluster) loneServices() (out []*spec.Service) {
	if c.Import == nil || len(c.Directors) < 2 {
		return nil
	}
	for i := range c.Import.Spec.Services {
		s := &c.Import.Spec.Services[i]
		other := func(r spec.RealServer) bool { return r.Addr != s.RealServers[0].Addr }
		if s.Pool == "" && len(s.RealServers) > 0 && !slices.ContainsFunc(s.RealServers, other) {
			out = append(out, s)
		}
	}
	return out
}

// CheckPair returns an error if the only server of the whole site is one of its directors.
func (c *Cluster) CheckPair() error {
	lone := c.loneServices()
	if len(lone) == 0 || len(c.Import.Servers()) != 1 || !c.hasDirector(lone[0].RealServers[0].Addr) {
		return nil
	}
	return fmt.Errorf("the only real server of service %s is the director %s, so the service would fail with that host. %s",
		lone[0].Name, lone[0].RealServers[0].Addr, pairAdvice(lone[0]))
}

// pairWarnings returns a warning about services with a single real server.
func (c *Cluster) pairWarnings() []string {
	lone := c.loneServices()
	if len(lone) == 0 {
		return nil
	}
	var names []string
	for _, s := range lone {
		names = append(names, fmt.Sprintf("%s (%s)", s.Name, s.RealServers[0].Addr))
	}
	return []string{fmt.Sprintf("all directors will use the only real server of %s. %s", phrase.List(names, 5), pairAdvice(lone[0]))}
}

func pairAdvice(s *spec.Service) string {
	port := "PORT"
	if s.FirstPort() != 0 {
		port = fmt.Sprint(s.FirstPort())
	}
	return "Compare the files of the old hosts with diff, and add any other servers to real_servers. " +
		"If each host lists only itself, let the address follow the program instead: drover init --floating --port " + port
}
