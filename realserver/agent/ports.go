package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver/listening"
)

const (
	portsInterval = time.Second
	// closedRuns is how often in a row a port must be closed before it is reported. A program does not open all its ports at once.
	closedRuns = 3
)

// watchPorts reports the ports of lists on which this host does not listen, until ctx ends. Checks only cover the lowest one.
func (m *member) watchPorts(ctx context.Context, cfg func() *agentconf.Config) {
	sockets, err := listening.OpenSockets()
	if err != nil {
		return // watchServices logs it
	}
	defer sockets.Close()
	records, stop := m.node.WatchRecords(gossip.DirectorRecord.Key())
	defer stop()
	var lists [][]listening.Service
	var w portWatch
	for {
		if len(lists) == 0 {
			gossip.PortsRecord.Unpublish(m.node)
			select {
			case <-ctx.Done():
			case <-records:
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-wakeup.After(portsInterval):
		}
		lists = m.portLists(cfg().AllPools())
		listeners, err := sockets.Listeners(slices.Concat(lists...))
		if err != nil {
			continue
		}
		open, problems := w.step(m.node.Name(), lists, listeners, m.otherListener)
		m.report("ports", problems...)
		if len(lists) == 0 {
			continue
		}
		if err := gossip.PortsRecord.Publish(m.node, open); err != nil {
			m.log.Warn("failed to announce the open ports", "error", err)
		}
	}
}

// portLists returns the port lists that the live directors announce for pools.
func (m *member) portLists(pools []string) (out [][]listening.Service) {
	for r, d := range gossip.DirectorRecord.All(m.node) {
		for _, pool := range pools {
			for _, texts := range d.PortLists[pool] {
				var list []listening.Service
				for _, text := range texts {
					if s, ok := parseService(text); ok {
						list = append(list, s)
					}
				}
				if r.State == cluster.Alive && !slices.ContainsFunc(out, func(o []listening.Service) bool { return slices.Equal(o, list) }) {
					out = append(out, list)
				}
			}
		}
	}
	return out
}

// otherListener returns the name of another live server that listens on a port; "" if there is none.
func (m *member) otherListener(s listening.Service) string {
	for name, open := range gossip.PortsRecord.Alive(m.node) {
		if name != m.node.Name() && slices.Contains(open, s.String()) {
			return name
		}
	}
	return ""
}

// portWatch finds the closed ports of lists.
type portWatch struct {
	opened map[listening.Service]bool // the host has listened on them
	closed map[listening.Service]int  // consecutive steps
}

// step returns the open ports of the host self, and the problems. A closed port is one if the host has listened on it, or another server
// does. It is not while all ports of its list are closed: then checks fail, or the host forwards the ports to a container.
func (w *portWatch) step(self string, lists [][]listening.Service, listeners []listening.Listener,
	other func(listening.Service) string) (open []string, problems []problem.Problem) {
	opened, closed := make(map[listening.Service]bool), make(map[listening.Service]int)
	listens := func(s listening.Service) bool { return s.Served(listeners) }
	for _, list := range lists {
		some := slices.ContainsFunc(list, listens)
		for _, s := range list {
			opened[s] = w.opened[s] || listens(s)
			if listens(s) {
				open = append(open, s.String())
			} else if some {
				closed[s] = min(w.closed[s]+1, closedRuns)
			}
		}
	}
	w.opened, w.closed = opened, closed
	for _, s := range slices.SortedFunc(maps.Keys(closed), func(a, b listening.Service) int { return cmp.Compare(a.String(), b.String()) }) {
		if closed[s] < closedRuns {
			continue
		}
		p := problem.PortClosed.New(problem.Details{Server: self,
			Text:  fmt.Sprintf("real server %s does not serve %s", self, s),
			Cause: "no process listens there any longer, but one does on other ports of the service",
			Fix:   fmt.Sprintf("start the program that serves port %d on %s, and add a check for that port", s.At.Port(), self)})
		if name := other(s); name != "" {
			p.Cause = "no process listens there, but one does on " + name
		} else if !opened[s] {
			continue
		}
		problems = append(problems, p)
	}
	return open, problems
}
