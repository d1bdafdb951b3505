//go:build soak && kernel

package verdicttest

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// class is the effect of an event.
type class int

const (
	fault    class = iota // clients fail
	latent                // a failover would fail
	harmless              // nothing fails
)

// event changes a site, and returns the function that reverts that.
type event struct {
	name  string
	class class
	// night is set if it happens while there are no clients.
	night  bool
	occurs func(k *kind) bool
	inject func(s *site) (repair func())
}

func always(*kind) bool        { return true }
func withServers(k *kind) bool { return k.service != "" }
func withAgents(k *kind) bool  { return withServers(k) && !k.nat }
func withTCP(k *kind) bool     { return !k.udp }
func withARP(k *kind) bool     { return !k.anycast }

func anyServer() string { return servers[rand.IntN(len(servers))] }

// drop makes some hosts drop the packets that match a routing rule.
func (s *site) drop(match string, hosts ...string) func() {
	for _, h := range hosts {
		s.on(h, "$ip rule add pref 5 "+match+" blackhole")
	}
	return func() {
		for _, h := range hosts {
			s.on(h, "$ip rule del pref 5")
		}
	}
}

func (s *site) wrongGateway(hosts ...string) func() {
	for _, h := range hosts {
		s.on(h, fmt.Sprint("$ip route replace default via ", s.address("unused")))
	}
	return func() {
		for _, h := range hosts {
			s.on(h, fmt.Sprint("$ip route replace default via ", s.gateway(h)))
		}
	}
}

// serving returns the directors that serve the VIP, and a standby.
func (s *site) serving() (active []string, standby string) {
	if s.anycast {
		return directors, ""
	}
	if _, err := s.try("d1", `ip address show dev eth0 | grep -q " $vip/"`); err == nil {
		return directors[:1], "d2"
	}
	return directors[1:], "d1"
}

func oneWrongGateway(s *site) func() { return s.wrongGateway(anyServer()) }

func directorDrops(s *site) func() {
	active, _ := s.serving()
	return s.drop("iif eth0 to $vip", active...)
}

func routerDropsReplies(s *site) func() { return s.drop("from $vip", "router") }

func stopEchoes(s *site) func() {
	subnet := map[bool]string{false: "10.0.0.0/24", true: "fd00::/64"}[s.ipv6]
	s.on("router", fmt.Sprintf("$ip rule add pref 20 iif eth0 to %s blackhole", subnet))
	return func() { s.on("router", "$ip rule del pref 20") }
}

var events = []event{
	{"one server has a wrong gateway", fault, false, withServers, oneWrongGateway},
	{"one server has a wrong gateway", fault, true, withAgents, oneWrongGateway},
	{"all servers have a wrong gateway", fault, false, withServers, func(s *site) func() { return s.wrongGateway(servers...) }},
	{"one server admits only its subnet", fault, false, func(k *kind) bool { return withServers(k) && withTCP(k) },
		func(s *site) func() { return s.drop("from $clients", anyServer()) }},
	{"the router drops replies", fault, false, always, routerDropsReplies},
	{"the router drops replies", fault, true, always, routerDropsReplies},
	{"the director drops the VIP", fault, false, withTCP, directorDrops},
	{"the director drops the VIP", fault, true, withARP, directorDrops},
	{"the router drops the VIP", fault, false, always, func(s *site) func() { return s.drop("to $vip", "router") }},
	{"the router drops the port", fault, true, func(k *kind) bool { return withTCP(k) && withARP(k) },
		func(s *site) func() { return s.drop("to $vip ipproto tcp dport 80", "router") }},
	{"the router has a wrong neighbour entry", fault, true, withARP, func(s *site) func() {
		s.on("router", "$ip neigh replace $vip lladdr 02:00:00:00:00:99 dev eth0 nud permanent")
		return func() { s.on("router", "$ip neigh del $vip dev eth0") }
	}},
	{"the router stops routing", fault, true, always, func(s *site) func() {
		time.Sleep(6 * time.Second) // the end of traffic must not be the evidence
		s.on("router", "sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0")
		return func() { s.on("router", "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1") }
	}},
	{"the router takes the VIP", fault, true, func(k *kind) bool { return withARP(k) && withServers(k) && !k.nat }, func(s *site) func() {
		s.on("router", "$ip route add local $vip dev lo")
		return func() { s.on("router", "$ip route del local $vip dev lo") }
	}},
	// With masquerading, the former director routes the packets to its successor.
	{"the router ignores a handover", fault, true, func(k *kind) bool { return withARP(k) && !k.nat }, func(s *site) func() {
		active, standby := s.serving()
		s.on("router", fmt.Sprintf("$ip neigh replace $vip lladdr %s dev eth0 nud permanent", s.world.Machine(active[0]).MACs[0]))
		s.drover("promote " + standby)
		return func() { s.on("router", "$ip neigh del $vip dev eth0") }
	}},
	{"a server refuses the standby's tunnel", latent, false, func(k *kind) bool { return k.tunnel }, func(s *site) func() {
		_, standby := s.serving()
		return s.drop(fmt.Sprintf("from %s ipproto %d", s.address(standby), map[bool]int{false: 4, true: 41}[s.ipv6]), anyServer())
	}},
	{"the router cannot reach the standby", latent, false, withARP, func(s *site) func() {
		_, standby := s.serving()
		return s.drop(fmt.Sprint("to ", s.address(standby)), "router")
	}},
	{"unreachable new clients", harmless, true, always, func(s *site) func() {
		s.flood.Store(true)
		return func() { s.flood.Store(false) }
	}},
	{"a handover", harmless, true, withARP, func(s *site) func() {
		_, standby := s.serving()
		s.drover("promote " + standby)
		return func() {}
	}},
	{"the router stops returning echoes", harmless, false, always, stopEchoes},
	{"the router stops returning echoes", harmless, true, always, func(s *site) func() {
		time.Sleep(6 * time.Second) // if traffic ends at the same moment, it is an outage
		return stopEchoes(s)
	}},
	{"the router admits only UDP", harmless, false, func(k *kind) bool { return k.udp },
		func(s *site) func() { return s.drop("to $vip ipproto tcp", "router") }},
	{"echoes are turned off", harmless, true, always, func(s *site) func() {
		for _, h := range directors {
			s.write(h+"-director.yaml", s.directorFile(h, "echoes: false"))
		}
		repair := routerDropsReplies(s)
		return func() {
			repair()
			for _, h := range directors {
				s.write(h+"-director.yaml", s.directorFile(h))
			}
		}
	}},
}
