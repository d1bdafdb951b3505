//go:build soak

package kubetest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// neighbours returns the MAC addresses that the router uses, by IP address.
func (r *rig) neighbours() map[string]string {
	text, err := output("", "ip", "-json", "neighbour", "show", "dev", "br0")
	r.must(err)
	var list []struct{ Dst, Lladdr string }
	r.must(json.Unmarshal([]byte(text), &list))
	out := make(map[string]string)
	for _, n := range list {
		out[n.Dst] = n.Lladdr
	}
	return out
}

// takesOverFromSpeaker replaces a speaker in layer-2 mode, such as MetalLB's: a node responds to ARP and neighbour solicitations with its
// own MAC address, its kube-proxy serves, and it stops without a message. The router keeps using that node until Drover announces the
// addresses, so its neighbour table shows when the directors serve.
func (s *site) takesOverFromSpeaker() {
	const services = 5
	var addresses []string
	s.killDaemon("k1") // it would assign other addresses before the statuses are written
	for i := range services {
		name, own := fmt.Sprint("moved", i), []string{fmt.Sprint("10.0.0.", 150+i), fmt.Sprint("fd00::", 150+i)}
		s.shell("ip -n n1 address add %s/32 dev eth0; ip -n n1 address add %s/128 dev eth0 nodad preferred_lft 0", own[0], own[1])
		s.setEndpoints(name, "a")
		s.createService(name, "externalTrafficPolicy: "+[]string{"Cluster", "Local"}[i%2])
		s.publish(name, own...)
		addresses = append(addresses, own...)
	}
	statuses := s.statuses()
	s.startController("d1")
	for i := range services {
		s.awaitDescription("service", fmt.Sprint("moved", i), "is used by another host")
	}
	for _, a := range addresses {
		s.awaitServed("tcp", a, 1, `^a<\S+=1$`)
	}
	director := s.guest("ip netns exec d1 cat /sys/class/net/eth0/address")
	unmoved := func() []string {
		known := s.neighbours()
		return slices.DeleteFunc(slices.Clone(addresses), func(a string) bool { return known[a] == director })
	}
	s.expect("addresses that the speaker serves", fmt.Sprintf("^%d$", len(addresses)), fmt.Sprint(len(unmoved())))
	loads := []*traffic{s.startLoad(addresses[0]), s.startLoad(addresses[3])}

	s.shell("ip -n n1 address flush dev eth0 to 10.0.0.128/26; ip -n n1 -6 address flush dev eth0 to fd00::100/120")
	stopped := time.Now()
	for len(unmoved()) > 0 && time.Since(stopped) < patience {
		time.Sleep(50 * time.Millisecond)
	}
	s.Logf("the router sends %d addresses to the director %s after the speaker has stopped", len(addresses),
		time.Since(stopped).Round(10*time.Millisecond))
	s.expect("addresses that have not moved", "^$", strings.Join(unmoved(), " "))
	for _, a := range addresses {
		s.awaitServed("tcp", a, 2, `^(a<\S+ ?)+$`)
	}
	for _, load := range loads {
		s.expect("requests", noFailures, load.stop())
	}
	s.expect("unchanged statuses", "^true$", fmt.Sprint(fmt.Sprint(s.statuses()) == fmt.Sprint(statuses)))
	for i := range services {
		s.request("DELETE", fmt.Sprint(servicesPath, "/moved", i), "")
	}
	s.awaitReleased(addresses[len(addresses)-2])
}
