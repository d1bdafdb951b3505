package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// weightHeader has the number of ready pods of a Service on a node, in the responses of its health port.
const weightHeader = "X-Load-Balancing-Endpoint-Weight"

// content is a source, with the keys of the specification.
type content struct {
	VIPs     []netip.Addr `json:"vips"`
	Services []service    `json:"services"`
}

type service struct {
	Name        string       `json:"name"`
	Address     netip.Addr   `json:"address"`
	Port        int32        `json:"port"`
	Protocol    string       `json:"protocol"`
	Scheduler   string       `json:"scheduler"`
	Persistence string       `json:"persistence,omitempty"`
	Checks      []check      `json:"checks"`
	Health      health       `json:"health"`
	RealServers []realServer `json:"real_servers"`
}

type check struct {
	Type         string `json:"type"`
	Path         string `json:"path"`
	Port         int    `json:"port,omitempty"`
	URI          string `json:"uri,omitempty"`
	WeightHeader string `json:"weight_header,omitempty"`
}

type health struct {
	OnFail         string `json:"on_fail"`
	PanicThreshold int    `json:"panic_threshold"`
}

type realServer struct {
	Name    string     `json:"name"`
	Address netip.Addr `json:"address"`
	Drain   bool       `json:"drain,omitempty"`
}

// parseContent returns an empty source for a text that this program has not written. The statuses then determine all addresses.
func parseContent(text string) *content {
	c := new(content)
	if json.Unmarshal([]byte(text), c) != nil {
		return new(content)
	}
	return c
}

// namePrefix is unambiguous, because the names of namespaces and Services have no dots.
func namePrefix(s *Service) string { return s.Namespace + "." + s.Name }

// addressesByService returns the addresses for each namePrefix.
func (c *content) addressesByService() map[string][]netip.Addr {
	out := make(map[string][]netip.Addr)
	for _, s := range c.Services {
		if parts := strings.SplitN(s.Name, ".", 3); len(parts) == 3 {
			prefix := parts[0] + "." + parts[1]
			out[prefix] = append(out[prefix], s.Address)
		}
	}
	return out
}

// servers returns the addresses of each real server.
func (c *content) servers() map[string]map[netip.Addr]bool {
	out := make(map[string]map[netip.Addr]bool)
	for _, s := range c.Services {
		for _, server := range s.RealServers {
			if out[server.Name] == nil {
				out[server.Name] = make(map[netip.Addr]bool)
			}
			out[server.Name][server.Address] = true
		}
	}
	return out
}

// add adds an address of a Service with a service for each port, and returns their names.
func (c *content) add(s *Service, address netip.Addr, servers []realServer, healthPort int) (names []string) {
	probe := check{Type: "http", Path: "rip", Port: healthPort, URI: "/healthz"}
	switch {
	case s.HealthPort != 0:
		probe.Port, probe.WeightHeader = int(s.HealthPort), weightHeader
	case healthPort == 0:
		probe = check{Type: "icmp", Path: "rip"}
	}
	c.VIPs = append(c.VIPs, address)
	for _, p := range s.Ports {
		// The rules of kube-proxy keep working while it restarts, so connections stay, and so do the nodes if most of them fail.
		x := service{Address: address, Port: p.Number, Protocol: strings.ToLower(p.Protocol), Scheduler: "wrr", Checks: []check{probe},
			Health: health{OnFail: "weight_0", PanicThreshold: 50}, RealServers: append([]realServer{}, servers...)}
		x.Name = fmt.Sprintf("%s.%s-%d", namePrefix(s), x.Protocol, p.Number)
		if address.Is6() {
			x.Name += ".v6"
		}
		if s.Affinity > 0 {
			x.Persistence = fmt.Sprintf("%ds", s.Affinity)
		}
		c.Services, names = append(c.Services, x), append(names, x.Name)
	}
	return names
}

// String returns sorted JSON with a line for each service, so that the history of the source shows small differences.
func (c *content) String() string {
	vips := slices.SortedFunc(slices.Values(c.VIPs), netip.Addr.Compare)
	var lines []string
	for _, s := range slices.SortedFunc(slices.Values(c.Services), func(a, b service) int { return cmp.Compare(a.Name, b.Name) }) {
		lines = append(lines, "\n  "+marshal(s))
	}
	return fmt.Sprintf("{\"vips\": %s,\n \"services\": [%s]}\n", marshal(append([]netip.Addr{}, vips...)), strings.Join(lines, ","))
}

func marshal(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic("plan: " + err.Error()) // the types above always encode
	}
	return string(b)
}
