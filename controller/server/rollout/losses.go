package rollout

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/loss"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// endTime is how long a change waits for a moment without the connections that it would end, so that short ones do not prevent it.
const endTime = time.Second

// counters has the services of all directors, by endpoint.
type counters map[string]*api.Service

// readCounters fails if the counters of an active director are missing.
func (r *Rollout) readCounters(ctx context.Context) (counters, error) {
	list, err := r.o.Services(ctx)
	if err != nil {
		return nil, fmt.Errorf("failed to count the clients of the services: %w", err)
	}
	out := make(counters, len(list.Services))
	for i := range list.Services {
		s := &list.Services[i]
		if why, missing := list.Missing[s.Active]; missing {
			return nil, fmt.Errorf("failed to count the clients of director %s: %s", s.Active, why)
		}
		out[s.Service] = s
	}
	return out, nil
}

func (c counters) of(endpoint string) *api.Service {
	if s := c[endpoint]; s != nil {
		return s
	}
	return new(api.Service)
}

// ended returns the number of established connections that a loss ends in the kernel. It counts no UDP flows, which only move.
func (c counters) ended(l *loss.Loss) (n uint64) {
	if l.Kind != loss.Service && l.Kind != loss.Server {
		return 0
	}
	for _, d := range c.of(l.Service.Endpoint()).Servers {
		failed := d.Failing() && d.State != admin.In
		drained := d.Drain != nil && d.Drain.State == drain.Drained.String()
		stale := failed || drained
		if !stale && (l.Kind == loss.Service || d.Name == l.Server.Name) {
			n += d.Counts.Active
		}
	}
	return n
}

// objections returns what a change would take away from clients, as sentences.
func (r *Rollout) objections(ctx context.Context, v *verification, targets []*target) ([]string, error) {
	var hosts []string
	for _, t := range targets {
		hosts = append(hosts, slices.Concat(slices.Collect(maps.Values(t.uncovered))...)...)
	}
	ending, err := r.checkEnding(ctx, v.losses)
	out := []string{r.checkClosing(ctx, v.closed), ending}
	if len(hosts) > 0 {
		slices.Sort(hosts)
		out = append(out, "clients of "+phrase.List(slices.Compact(hosts), maxNamed)+" would no longer get a certificate for that name")
	}
	return slices.DeleteFunc(out, func(text string) bool { return text == "" }), err
}

// emptyPools returns an objection for each service that would exchange all its real servers for a pool without members. Both
// specifications include the members.
func (r *Rollout) emptyPools(old, next *spec.Spec) (out []string) {
	joined := make(map[string]bool)
	for record, a := range gossip.Agents(r.o.Node) {
		for _, pool := range a.AllPools() {
			joined[pool] = joined[pool] || record.State != cluster.Left
		}
	}
	served := make(map[ipvs.Key]bool, len(old.Services))
	for i := range old.Services {
		served[old.Services[i].Key] = len(old.Services[i].RealServers) > 0
	}
	for i := range next.Services {
		s := &next.Services[i]
		pools := s.PoolNames()
		empty := len(pools) > 0 && !slices.ContainsFunc(pools, func(pool string) bool { return joined[pool] })
		if empty && len(s.RealServers) == 0 && served[s.Key] {
			out = append(out, fmt.Sprintf("service %s would have no real server, because no node is a member of pool %q", s.Name, s.Pool))
		}
	}
	return out
}

// checkEnding returns an objection if losses would end established connections; otherwise "".
func (r *Rollout) checkEnding(ctx context.Context, losses []loss.Loss) (string, error) {
	if len(losses) == 0 {
		return "", nil
	}
	for end := time.Now().Add(endTime); ; {
		now, err := r.readCounters(ctx)
		i := slices.IndexFunc(losses, func(l loss.Loss) bool { return now.ended(&l) > 0 })
		if i < 0 {
			return "", err
		}
		if l := &losses[i]; time.Now().After(end) || !wakeup.Sleep(ctx, endTime/5) {
			fix := "drain that server first"
			if l.Kind == loss.Service {
				fix = "keep the ports of that service, and add another service for further ones"
			}
			return fmt.Sprintf("it would end %s, because %s %s; %s", phrase.Plural(int(now.ended(l)), "established connection"), l.Subject,
				l.Text, fix), nil
		}
	}
}

// closure is a range of ports that a change closes.
type closure struct {
	outcome.Scope
	name string
	role string // of the nodes that know its clients
	used bool   // by the counters
}

// closures returns the ranges that losses close, with the use that two readings of the counters show.
func closures(losses []loss.Loss, earlier, now counters) (out []closure) {
	checked := make(map[uint16]bool) // the ports of removed services, whose checks also connect to listeners
	for i := range losses {
		l := &losses[i]
		for _, ports := range l.Closed {
			c := closure{Scope: outcome.Scope{Protocol: uint16(ipvs.TCP), Addr: l.Addr, First: ports.First, Last: ports.Last, Local: true},
				name: netip.AddrPortFrom(l.Addr, ports.First).String(), role: admin.Director}
			switch {
			case l.Service != nil:
				c.ofService(l, earlier.of(l.Service.Endpoint()), now.of(l.Service.Endpoint()))
				checked[ports.First] = true
			case l.Kind == loss.VIP:
				c.name = l.Subject
			case checked[ports.First]:
				continue
			default:
				c.role = admin.Distributor
			}
			out = append(out, c)
		}
	}
	return out
}

func (c *closure) ofService(l *loss.Loss, earlier, now *api.Service) {
	c.Protocol, c.Local, c.Empty = uint16(l.Service.Transport()), false, now.Counts.Active+now.Counts.Inactive == 0
	whole := slices.Equal(l.Closed, loss.PortsOf(l.Service))
	c.name = fmt.Sprintf("%v %s", l.Service.Transport(), c.name)
	if whole {
		c.name = l.Service.Endpoint()
	} else if c.First != c.Last {
		c.name += fmt.Sprint("-", c.Last)
	}
	unlisted := !l.Addr.IsValid() || l.Service.Transport() == ipvs.SCTP || l.Service.Flags&ipvs.OnePacket != 0
	if (whole || unlisted) && now.Traffic.Connections > earlier.Traffic.Connections || unlisted && !c.Empty {
		c.used = true
	}
}

// checkClosing returns an objection unless all closures are known to have no clients.
func (r *Rollout) checkClosing(ctx context.Context, list []closure) string {
	if len(list) == 0 {
		return ""
	}
	queries := make(map[string]outcome.Query)
	for _, c := range list {
		queries[c.role] = outcome.Query{Scopes: append(queries[c.role].Scopes, c.Scope)}
	}
	used := make(map[string]bool)
	doubt := ""
	for _, w := range r.askWitnesses(ctx, queries) {
		for i, c := range slices.DeleteFunc(slices.Clone(list), func(c closure) bool { return c.role != w.role }) {
			switch {
			case c.used, i < len(w.Uses) && w.Uses[i] == outcome.Used:
				used[c.name] = true
			case w.failure != "" && !c.Empty:
				doubt = fmt.Sprintf("it is unknown whether clients use %s, because %s", c.name, w.failure)
			case i < len(w.Uses) && w.Uses[i] == outcome.Unknown:
				doubt = fmt.Sprintf("it is unknown whether clients use %s, because %s cannot list its connections in time", c.name, w.name)
			}
		}
	}
	if len(used) > 0 {
		return fmt.Sprintf("clients are using %s, or did within the last minute, and would no longer be served",
			phrase.List(slices.Sorted(maps.Keys(used)), maxNamed))
	}
	return doubt
}
