package agent

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/host/alarm"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver/listening"
)

// checkInterval is how often the services of this host are checked: the kernel does not report the end of a listener.
const checkInterval = gossip.HeartbeatStep

// watchServices checks the services of the pool on this host, and reports changes to the directors immediately.
// In between, it sends heartbeats, which only services with health checks need.
func (m *member) watchServices(ctx context.Context, cfg func() *agentconf.Config) {
	var punctual alarm.Alarm
	defer punctual.Close()
	// Checks fall on the ticks of the gossip, so that both share their wake-ups.
	nextCheck := func() <-chan time.Time { return punctual.After(checkInterval - m.node.Uptime()%checkInterval) }
	var due <-chan time.Time // nil until a director announces a service
	sockets, err := listening.OpenSockets()
	if err != nil {
		problem.DaemonFault.Log(m.log, "cannot check the services of this host", err)
	} else {
		defer sockets.Close()
	}
	tracker := listenerTracker{translations: listening.EachTranslation}
	var checked, unchecked, services []listening.Service // services has both
	next := time.Time{}                                  // next heartbeat
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.serviceWatch:
			before := checked
			checked, unchecked = m.services(checked, cfg().AllPools()...), m.uncheckedServices(unchecked, cfg().AllPools())
			services = slices.Concat(checked, unchecked)
			switch wanted := len(services) > 0; {
			case wanted && due == nil:
				due = nextCheck()
			case !wanted && due != nil:
				due = nil
				tracker.step(nil, nil, netip.Addr{})
				m.setDown(nil, nil)
			}
			if !slices.Equal(before, checked) {
				m.setDown(tracker.down, checked)
			}
			if m.heartbeats.Swap(len(checked) > 0) && len(checked) == 0 {
				m.sendHeartbeat(cfg(), 0)
			}
			continue
		case <-due:
			due = nextCheck()
		}
		c := cfg()
		if sockets != nil {
			listeners, err := sockets.Listeners(services)
			problem.DaemonFault.Log(m.log, "cannot check the services of this host", err)
			if err == nil {
				if down, changed := tracker.step(services, listeners, c.Address); changed {
					m.setDown(down, checked)
					next = time.Time{}
				}
			}
		}
		if now := time.Now(); len(checked) > 0 && !now.Before(next) {
			every := gossip.HeartbeatInterval(m.node.Size())
			m.sendHeartbeat(c, every)
			next = now.Add(every - checkInterval/2) // a tick may be slightly early
		}
	}
}

// setDown records which services are down, and publishes them. checked has the services with health checks.
func (m *member) setDown(down map[listening.Service]string, checked []listening.Service) {
	withChecks, without := make(map[string]string), make(map[string]string)
	for s, why := range down {
		if slices.Contains(checked, s) {
			withChecks[s.String()] = why
		} else {
			without[s.String()] = why + "; if the program has moved into a container, run drover restart realserver"
		}
	}
	m.logDown(m.down.Swap(&withChecks), withChecks)
	m.logDown(m.closed.Swap(&without), without)
	wakeup.Signal(m.changed)
}

// logDown logs the services that have gone down or recovered.
func (m *member) logDown(old *map[string]string, reasons map[string]string) {
	for _, s := range slices.Sorted(maps.Keys(reasons)) {
		if old == nil || (*old)[s] == "" {
			m.log.Warn("a service of this host is down", "service", s, "reason", reasons[s])
		}
	}
	if old != nil {
		for _, s := range slices.Sorted(maps.Keys(*old)) {
			if reasons[s] == "" {
				m.log.Info("recovered: a service of this host is up", "service", s)
			}
		}
	}
}

// sendHeartbeat sends a heartbeat with the services that are down to each director. every is the time until the next one; 0 for the last.
func (m *member) sendHeartbeat(c *agentconf.Config, every time.Duration) {
	b := gossip.Heartbeat{Address: c.Address, EveryMS: every.Milliseconds(), Last: every == 0, Load: m.load.Load(), SecondAddress: m.second()}
	b.Gossip, b.Sent = m.node.Address(), time.Now().UnixMicro()
	if down := m.down.Load(); down != nil {
		b.Down = *down
	}
	message, err := m.encoder.encode(b)
	if err != nil {
		return
	}
	for _, v := range m.knownDirectors(c.Cluster) {
		if x, ok := m.node.Member(v.Name); !v.Director || !ok || x.State != cluster.Alive {
			continue
		}
		if err := m.node.Send(v.Name, v.Address, gossip.KindHeartbeat, message); err != nil {
			m.log.Debug("failed to send a heartbeat to a director", "director", v.Name, "error", err)
		}
	}
}

// services returns the services of pools that directors announce, or last while no live director has a specification: distributors still
// use the results.
func (m *member) services(last []listening.Service, pools ...string) []listening.Service {
	return m.announcedServices(last, pools, true)
}

// uncheckedServices is like services for those without health checks.
func (m *member) uncheckedServices(last []listening.Service, pools []string) []listening.Service {
	return m.announcedServices(last, pools, false)
}

func (m *member) announcedServices(last []listening.Service, pools []string, checked bool) (out []listening.Service) {
	if len(pools) == 0 {
		return nil
	}
	seen := make(map[listening.Service]bool)
	for r, d := range gossip.DirectorRecord.All(m.node) {
		if r.State != cluster.Alive || d.Spec.Hash == "" {
			continue
		}
		last = nil
		byPool := d.Unchecked
		if checked {
			byPool = d.Services
		}
		for _, pool := range pools {
			for _, text := range byPool[pool] {
				if s, ok := parseService(text); ok && !seen[s] {
					out, seen[s] = append(out, s), true
				}
			}
		}
	}
	return append(out, last...)
}

// parseService parses a service such as "TCP 192.0.2.10:80". Services with other protocols, or for all ports, are not checked here.
func parseService(text string) (s listening.Service, ok bool) {
	protocol, at, _ := strings.Cut(text, " ")
	switch protocol {
	case "TCP":
		s.Protocol = listening.TCP
	case "UDP":
		s.Protocol = listening.UDP
	}
	var err error
	s.At, err = netip.ParseAddrPort(at)
	return s, err == nil && s.Protocol != 0 && s.At.Port() != 0
}
