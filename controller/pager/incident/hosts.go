package incident

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
)

// hosts finds the machines of nodes and real servers.
type hosts struct {
	members   map[string]*api.Member
	byAddress map[netip.Addr][]*api.Member
	missing   []*api.Member // voters
}

func hostsOf(c *api.Cluster) *hosts {
	h := &hosts{members: make(map[string]*api.Member), byAddress: make(map[netip.Addr][]*api.Member)}
	for i := range c.Members {
		m := &c.Members[i]
		h.members[m.Name] = m
		if a := addressOf(m); a.IsValid() {
			h.byAddress[a] = append(h.byAddress[a], m)
		}
		if m.Voter && m.State != cluster.Alive.String() {
			h.missing = append(h.missing, m)
		}
	}
	return h
}

func addressOf(m *api.Member) netip.Addr {
	at, _ := netip.ParseAddrPort(m.Address) // a standalone director has none
	return at.Addr()
}

func (h *hosts) alive(name string) bool {
	m := h.members[name]
	return m != nil && m.State == cluster.Alive.String()
}

// absent reports whether a node is unreachable, or was stopped.
func (h *hosts) absent(name string) bool {
	m := h.members[name]
	return m != nil && (m.State == cluster.Failed.String() || m.State == cluster.Left.String())
}

// key returns the key of the incident of a node, or of a real server with an address. A machine is named after its director, or otherwise
// after its agent.
func (h *hosts) key(name string, address netip.Addr) string {
	m := h.members[name]
	if m != nil {
		address = addressOf(m)
	}
	if m != nil && m.Role == cluster.Director.String() {
		return "host/" + name
	}
	for _, role := range []cluster.Role{cluster.Director, cluster.RealServer} {
		if only := h.onlyNode(address, role); only != "" {
			return "host/" + only
		}
	}
	return "host/" + name
}

// onlyNode returns the node with an address and a role; "" unless there is exactly one.
func (h *hosts) onlyNode(address netip.Addr, role cluster.Role) (name string) {
	for _, m := range h.byAddress[address] {
		if m.Role != role.String() {
			continue
		}
		if name != "" {
			return ""
		}
		name = m.Name
	}
	return name
}

// hasLostVoter reports whether a voter is missing whose incident has a key.
func (h *hosts) hasLostVoter(key string) bool {
	return slices.ContainsFunc(h.missing, func(m *api.Member) bool { return h.key(m.Name, netip.Addr{}) == key })
}

// isVacant reports whether the reporting director knows of no active one.
func isVacant(c *api.Cluster) bool {
	for i := range c.Groups {
		if c.Groups[i].Active != "" {
			return false
		}
	}
	return len(c.Groups) > 0
}
