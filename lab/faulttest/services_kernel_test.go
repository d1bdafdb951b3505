//go:build kernel

package faulttest

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/ipvs"
)

// service is an echo service of the pool. Each has its own port.
type service struct {
	name string
	vip  string
	port uint16
	// keeps is set for on_fail: weight_0. Its connections must also survive while their server is unreachable.
	keeps bool
}

var services = []*service{
	{name: "echo", vip: vip, port: 7},
	{name: "echo6", vip: vip6, port: 8},
	{name: "keep", vip: vip, port: 9, keeps: true},
}

func (s *service) address() netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr(s.vip), s.port)
}

// forwarding is a path from directors to real servers.
type forwarding struct {
	name, text string
	method     ipvs.Forward
	tunnel     ipvs.TunnelType
}

var forwardings = []forwarding{
	{"direct", "    forwarding: direct\n", ipvs.DirectRoute, ipvs.TunnelIPIP},
	{"ipip", "    forwarding: tunnel\n", ipvs.Tunnel, ipvs.TunnelIPIP},
	{"gue", "    forwarding: tunnel\n    tunnel: {type: gue, port: 6080}\n", ipvs.Tunnel, ipvs.TunnelGUE},
	{"gre", "    forwarding: tunnel\n    tunnel: gre\n", ipvs.Tunnel, ipvs.TunnelGRE},
}

// initialSpec ends with the real servers of the ledger, so that a client can append one.
func (c *cluster) initialSpec() string {
	text := fmt.Sprintf("vips: [{address: %q, group: %s}, {address: %s, group: green}]\n", vip6, c.groups[0], vip)
	text += fmt.Sprintf("sources: [{name: %s, addresses: [%s/32], group: green}]\nservices:\n", sourceName, sourceVIP)
	for i, s := range services {
		path, onFail := forwardings[0], "remove"
		if i == c.tunnelled {
			path = c.forwarding
		}
		if s.keeps {
			onFail = "weight_0"
		}
		text += fmt.Sprintf("  - name: %s\n%s    address: %q\n    port: %d\n", s.name, path.text, s.vip, s.port)
		text += "    scheduler: rr\n    pool: web\n    checks: tcp\n    drain: {settle: 1s}\n"
		text += fmt.Sprintf("    health: {flap_hold: 0s, on_fail: %s}\n", onFail)
	}
	if c.persistent {
		text += persistentSpec
	}
	for i := 0; c.living && i < len(targets); i++ {
		text += targets[i].spec()
	}
	for _, f := range c.fillers {
		text += f.spec()
	}
	var timeouts []string
	if listsSlowly() { // idle connections and fillers would expire during the run
		timeouts = append(timeouts, "tcp: 2h")
	}
	if c.living { // a drain waits until the flows have expired
		timeouts = append(timeouts, "udp: 10s")
	}
	if timeouts != nil {
		text = "timeouts: {" + strings.Join(timeouts, ", ") + "}\n" + text
	}
	return text + fmt.Sprintf(`  - name: ledger
    address: %s
    port: %d
    scheduler: wrr
    real_servers:
      - 10.0.1.1
      - 10.0.1.2
`, vip, ledgerPort)
}

// cutForwarding splits a specification at the forwarding of the service.
func (s *service) cutForwarding(content string) (before string, path forwarding, after string, err error) {
	at := regexp.MustCompile(`name: ` + s.name + `\n((?s).*?)    address:`).FindStringSubmatchIndex(content)
	i := slices.IndexFunc(forwardings, func(f forwarding) bool { return at != nil && f.text == content[at[2]:at[3]] })
	if i < 0 {
		return "", path, "", fmt.Errorf("the specification lacks the forwarding of service %s:\n%s", s.name, content)
	}
	return content[:at[2]], forwardings[i], content[at[3]:], nil
}

// checkForwarding returns an error unless the services whose VIPs h holds use the paths of the specification.
func (c *cluster) checkForwarding(h *host, t table, content string) error {
	for _, s := range services {
		_, want, _, err := s.cutForwarding(content)
		if err != nil {
			return err
		}
		for _, d := range t[s.port] {
			if c.holder(s.vip) == h && d.Weight > 0 && (d.Forward != want.method || d.Forward == ipvs.Tunnel && d.TunnelType != want.tunnel) {
				return fmt.Errorf("service %s reaches %s by %s (%s) instead of %s", s.name, d.Addr, d.Forward, d.TunnelType, want.name)
			}
		}
	}
	return nil
}
