package shortcut

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cilium/ebpf"

	"github.com/drover-lb/drover/controller/shortcut/counters"
	"github.com/drover-lb/drover/ipvs"
)

// target is what a packet on a route is counted for.
type target struct{ server, service uint16 }

// routing has the inputs and the results of the last call of [runner.route].
type routing struct {
	in       *snapshot
	services []service
	keys     []counters.Key // each service, followed by its real servers

	approved  map[ipvs.Key]uint16 // nil if the routes must be written again
	obstacles []string
}

// route writes the routes to the real servers of services, and approves these.
func (r *runner) route(in *snapshot, services []service) (obstacles []string, err error) {
	last := &r.routed
	if sameServices := slices.Equal(services, last.services); !sameServices || in != last.in {
		if keys := routedKeys(in, services); !sameServices || !slices.Equal(keys, last.keys) {
			*last = routing{services: services, keys: keys}
			r.neighbours.follow(keys)
		}
		last.in = in
	}
	moved, err := r.neighbours.read(r.filters.host, &r.links)
	if err != nil {
		return nil, err
	}
	if moved || last.approved == nil {
		last.approved, last.obstacles, err = r.writeRoutes(services, last.keys)
	}
	r.gate.approve(last.approved)
	return last.obstacles, err
}

func routedKeys(in *snapshot, services []service) []counters.Key {
	keys := make([]counters.Key, 0, len(services)+in.table.Servers())
	for i := range services {
		keys = append(keys, counters.Key{Service: services[i].Key})
		for _, d := range in.table.Find(services[i].Key).Servers {
			if isRouted(d) {
				keys = append(keys, counters.Key{Service: services[i].Key, Server: d.DestKey})
			}
		}
	}
	return keys
}

// writeRoutes returns the indices of the services.
func (r *runner) writeRoutes(services []service, keys []counters.Key) (approved map[ipvs.Key]uint16, obstacles []string, err error) {
	indices := r.tables.counters.Assign(keys)
	if slices.Contains(indices, 0) {
		obstacles = append(obstacles, fmt.Sprintf("there is only room for %d services and real servers", counters.Capacity-1))
	}
	approved, routes := make(map[ipvs.Key]uint16, len(services)), make(map[route]target, len(keys))
	var ambiguous []route
	var s *service
	for i, k := range keys {
		if !k.Server.Addr.IsValid() {
			s, services = &services[0], services[1:]
			approved[s.Key] = indices[i]
			continue
		}
		way, known := r.neighbours.hops[k.Server.Addr]
		if why := r.neighbours.tunnelled[k.Server.Addr]; !known && why != "" {
			obstacles = appendNew(obstacles, why)
		}
		if !known || indices[i] == 0 {
			continue
		}
		if _, taken := routes[s.routeTo(way)]; taken { // a frame would not show which of them must be counted
			ambiguous = append(ambiguous, s.routeTo(way))
			if len(obstacles) < maxObstacles {
				obstacles = append(obstacles, fmt.Sprintf("real server %s of %s has the hardware address of another one", k.Server.Addr, s.Key))
			}
		}
		routes[s.routeTo(way)] = target{indices[i], approved[s.Key]}
	}
	for _, way := range ambiguous {
		delete(routes, way)
	}
	if err := r.router.write(routes); err != nil {
		return nil, nil, err
	}
	return approved, obstacles, nil
}

// routeTo returns the route of the packets of a service to one of its real servers.
func (s *service) routeTo(h hop) route {
	r := route{hop: h, Mark: s.FWMark, Kind: uint16(s.kind())}
	copy(r.VIP[:], s.vip.AsSlice())
	binary.BigEndian.PutUint16(r.Port[:], s.Port)
	return r
}

// router keeps the map routes, control.servers and control.guesses up to date.
type router struct {
	tables  *tables
	gate    *gate
	written map[route]target
}

// write replaces the routes. A server is only overwritten while no route and no valid slot leads to it.
func (r *router) write(routes map[route]target) error {
	c, removed := r.tables.control, false
	for way, to := range r.written {
		if routes[way] == to {
			continue
		}
		if guess := &c.guesses[way.digest()]; *guess == to.server {
			*guess = 0
		}
		if err := r.tables.routes.Delete(way); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("failed to remove a real server: %w", err)
		}
		delete(r.written, way)
		removed = true
	}
	if removed {
		r.gate.invalidate()
	}
	for way, to := range routes {
		if _, ok := r.written[way]; ok {
			continue
		}
		c.servers[to.server] = server{hop: way.hop, service: to.service}
		*c.endpoint(to.service) = endpoint{way.VIP, way.Port, way.Kind}
		if err := r.tables.routes.Put(way, to.server); err != nil {
			return fmt.Errorf("failed to add a real server: %w", err)
		}
		r.written[way] = to
		if way.Mark == 0 {
			c.guesses[way.digest()] = to.server
		}
	}
	return nil
}
