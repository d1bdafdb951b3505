package rollout

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// countTime is how long connections are counted before a verified change closes an address.
const countTime = 2 * time.Second

// closed has the addresses that a change no longer serves. The verdict misses their clients, as it only covers what is configured.
type closed struct {
	services  []string // endpoints
	listeners []netip.AddrPort
}

func listenersOf(d *spec.Distribution) (out []netip.AddrPort) {
	if d.Empty() {
		return nil
	}
	f, err := config.ParseShared("", d.Format())
	for i := 0; err == nil && i < len(f.Listeners); i++ {
		out = append(out, f.Listeners[i].Addresses()...)
	}
	return out
}

func listensOn(listeners []netip.AddrPort, at netip.AddrPort) bool {
	return slices.ContainsFunc(listeners, func(l netip.AddrPort) bool {
		return l.Port() == at.Port() && (l == at || l.Addr().IsUnspecified() || at.Addr().IsUnspecified())
	})
}

// stillServed reports whether next serves the address of a service. Of several ports, it considers the first.
func stillServed(was *spec.Service, next *spec.Spec, listeners []netip.AddrPort) bool {
	port := was.FirstPort()
	for i := range next.Services {
		s := &next.Services[i]
		if !was.VIP().IsValid() && s.Key == was.Key {
			return true
		}
		hasPort := s.FirstPort() == port || s.FirstPort() == 0 || s.MultiPort() && s.Ports.Contains(port)
		if was.VIP().IsValid() && s.VIP() == was.VIP() && s.Transport() == was.Transport() && hasPort {
			return true
		}
	}
	return was.Transport() == ipvs.TCP && listensOn(listeners, netip.AddrPortFrom(was.VIP(), port)) &&
		!slices.ContainsFunc(next.Services, func(s spec.Service) bool { return s.Name == was.Name })
}

func closedBy(old, next *spec.Spec) (out closed) {
	hasVIP := func(s *spec.Spec, a netip.Addr) bool {
		return slices.ContainsFunc(s.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == a })
	}
	listeners := listenersOf(&next.Distribution)
	var ports []uint16 // of closed services, whose checks also connect to the listeners
	for i := range old.Services {
		if was := &old.Services[i]; hasVIP(old, was.VIP()) && !hasVIP(next, was.VIP()) || !stillServed(was, next, listeners) {
			out.services, ports = append(out.services, was.Endpoint()), append(ports, was.FirstPort())
		}
	}
	out.listeners = slices.DeleteFunc(listenersOf(&old.Distribution), func(at netip.AddrPort) bool {
		return listensOn(listeners, at) || slices.Contains(ports, at.Port())
	})
	return out
}

// rejectClosing returns an error if a change closes an address that has clients.
func (r *Rollout) rejectClosing(ctx context.Context, old, next *spec.Spec) error {
	c := closedBy(old, next)
	if len(c.services)+len(c.listeners) == 0 {
		return nil
	}
	before, _, err := r.countClients(ctx, c)
	if err != nil {
		return err
	}
	if !wakeup.Sleep(ctx, countTime) {
		return context.Cause(ctx)
	}
	after, used, err := r.countClients(ctx, c)
	for key, n := range after {
		if first, counted := before[key]; counted && n > first {
			used = append(used, key.address)
		}
	}
	if len(used) == 0 {
		return err
	}
	slices.Sort(used)
	used = slices.Compact(used)
	return admin.Refuse(http.StatusPreconditionFailed, "the change was not made: clients are using %s, which it no longer serves; "+
		"apply it without --verify if that is intended", strings.Join(used[:min(len(used), maxNamed)], ", "))
}

// counter identifies a count of connections.
type counter struct{ node, address string }

// countClients returns how many connections the closed addresses have ever had, and the services that have established ones.
func (r *Rollout) countClients(ctx context.Context, c closed) (counts map[counter]uint64, established []string, err error) {
	counts = make(map[counter]uint64)
	if len(c.services) > 0 {
		list, err := r.o.Services(ctx)
		if err != nil {
			return nil, nil, fmt.Errorf("failed to count the clients of the services that the change removes: %w", err)
		}
		for i := range list.Services {
			if s := &list.Services[i]; slices.Contains(c.services, s.Service) {
				counts[counter{strings.Join(list.Counted, ","), s.Service}] = s.Traffic.Connections
				if s.Counts.Active > 0 {
					established = append(established, s.Service)
				}
			}
		}
	}
	if len(c.listeners) > 0 {
		r.countAccepted(ctx, c.listeners, counts)
	}
	return counts, established, nil
}

// countAccepted adds the connections that the distributors have accepted. Those that do not respond get a warning from the change itself.
func (r *Rollout) countAccepted(ctx context.Context, listeners []netip.AddrPort, counts map[counter]uint64) {
	ctx, cancel := context.WithTimeout(ctx, countTime/2)
	defer cancel()
	request, _ := json.Marshal(gossip.Preview{}) // it has no value that could fail
	var mu sync.Mutex                            // guards counts
	var all sync.WaitGroup
	for _, record := range r.o.Node.Records(gossip.DistributorRecord) {
		if record.State != cluster.Alive {
			continue
		}
		all.Go(func() {
			var out gossip.Previewed
			if b, err := r.o.Node.Request(ctx, record.Node, gossip.KindPreview, request); err != nil || json.Unmarshal(b, &out) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for at, n := range out.Accepted {
				if slices.Contains(listeners, at) {
					counts[counter{record.Node, at.String()}] = n
				}
			}
		})
	}
	all.Wait()
}
