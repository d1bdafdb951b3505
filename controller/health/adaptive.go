package health

import (
	"fmt"
	"maps"
	"math"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/loadweights"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// schedulerMemory is how long schedulers that count ended connections do so: with direct routing the director only sees the client
	// close, and the kernel keeps the connection for two minutes (FIN_WAIT, tcp_timeouts in net/netfilter/ipvs/ip_vs_proto_tcp.c) unless the
	// timeout was changed.
	schedulerMemory = 2 * time.Minute
	// largeChange is the minimum difference between the current and the last reported factor that causes a new report.
	largeChange = 0.3
	// loadKept is the age at which a load is discarded.
	loadKept = 10 * time.Minute
)

// load is the load of a host, as measured by its agent.
type load struct {
	value float64
	when  time.Time
	every time.Duration // interval of the measurements
}

// SetLoad sets the load of the host with an address, where 1 means fully used. now is the time of the report, and every the interval of
// reports.
func (e *Engine) SetLoad(addr netip.Addr, value float64, now time.Time, every time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.loads == nil {
		e.loads = make(map[netip.Addr]load)
	}
	e.loads[addr] = load{value, now, every}
}

// Adapted has the state of the real servers of services with load-based weights. It is immutable.
type Adapted map[ipvs.Key]map[ipvs.DestKey]loadweights.State

// Adapted returns the state that results from the loads, updated once per second.
func (e *Engine) Adapted() Adapted { return *e.adapted.Load() }

// adaptive has the load-based weights of a service; loads is nil if they are disabled.
type adaptive struct {
	loads    *loadweights.Pool[ipvs.DestKey]
	options  loadweights.Options
	large    uint32                   // minimum for weights
	reported map[ipvs.DestKey]float64 // last reported factors
	silent   map[ipvs.DestKey]bool    // servers that were reported as having no load measurements
	steps    map[ipvs.DestKey]float64 // factors in coarse steps; nil if exact factors are used
}

// set applies the options of the spec.
func (a *adaptive) set(s *spec.Service) {
	x := &s.Adaptive
	if !x.On {
		*a = adaptive{}
		return
	}
	if a.loads == nil {
		a.loads = &loadweights.Pool[ipvs.DestKey]{}
		a.reported, a.silent = make(map[ipvs.DestKey]float64), make(map[ipvs.DestKey]bool)
	}
	if max(len(a.reported), len(a.silent)) > len(s.RealServers) {
		there := make(map[ipvs.DestKey]bool, len(s.RealServers))
		for i := range s.RealServers {
			there[s.RealServers[i].DestKey] = true
		}
		maps.DeleteFunc(a.reported, func(k ipvs.DestKey, _ float64) bool { return !there[k] })
		maps.DeleteFunc(a.silent, func(k ipvs.DestKey, _ bool) bool { return !there[k] })
	}
	if a.steps = nil; s.Everywhere {
		a.steps = make(map[ipvs.DestKey]float64)
	}
	percent := func(n int) float64 { return float64(n) / 100 }
	a.options = loadweights.Options{Min: percent(x.Min), Max: percent(x.Max), DeadBand: percent(x.DeadBand), Smoothing: x.Smoothing,
		Up: percent(x.Up), Down: percent(x.Down), Stale: x.Stale}
	a.large = 100
	switch s.Scheduler {
	case "wlc", "lblc", "lblcr", "twos": // ip_vs_dest_conn_overhead: active connections times 256, plus inactive ones
		a.options.Memory = schedulerMemory
	case "wrr":
		// It assigns a server as many consecutive connections as its weight exceeds the others'.
		a.large = 20
	}
}

// factor returns the factor of a server; 0 if weights are not load-based.
func (a *adaptive) factor(k ipvs.DestKey) float64 {
	if a.loads == nil {
		return 0
	}
	if a.steps == nil {
		return a.loads.Factor(k)
	}
	a.steps[k] = coarse(a.steps[k], a.loads.Factor(k))
	return a.steps[k]
}

// coarseStep is the step size for factors of anycast services. Each change of a weight moves some new clients of mh to another server, and a
// larger common divisor of the weights reduces their number.
const coarseStep = 0.25

// coarse rounds a factor to coarse steps. The result remains at the last step until the factor is clearly closer to another.
func coarse(last, factor float64) float64 {
	if last > 0 && math.Abs(factor-last) <= 0.7*coarseStep {
		return last
	}
	return max(math.Round(factor/coarseStep), 1) * coarseStep
}

// follow copies the factor of a server from the active director.
func (a *adaptive) follow(k ipvs.DestKey, factor float64) {
	if a.loads != nil {
		a.loads.Adopt(k, factor)
		a.reported[k] = a.loads.Factor(k)
	}
}

// fineness defines how large weights must be.
type fineness struct {
	large uint32  // minimum for the smallest weight
	most  float64 // largest factor
}

func (a *adaptive) fine() fineness {
	if a.loads == nil {
		return fineness{}
	}
	return fineness{a.large, a.options.Max}
}

// scale returns the number by which all weights are multiplied.
func (f fineness) scale(inputs []Input) uint32 {
	least, most := uint32(math.MaxUint16), uint32(1)
	for i := range inputs {
		if w := inputs[i].Weight; w > 0 {
			least, most = min(least, w), max(most, w)
		}
	}
	room := uint32(math.MaxUint16 / (float64(most) * f.most))
	return max(min((f.large+least-1)/least, room), 1)
}

// perMille converts a factor for replication: 0 represents 1, or no factor.
func perMille(factor float64) int {
	if n := int(math.Round(factor * 1000)); n != 1000 {
		return n
	}
	return 0
}

// adapt updates the load-based weights, each [loadweights.Every]. A standby director averages the loads, so that it can take over
// immediately, but uses the factors of the active director.
func (e *Engine) adapt(now time.Time) {
	switch {
	case !e.follows:
		if !e.adapting.IsZero() {
			e.adapting = time.Time{}
			e.adapted.Store(&Adapted{})
		}
		return
	case e.adapting.IsZero():
		e.adapting = now // wait for the first loads
		return
	case now.Sub(e.adapting) < loadweights.Every:
		return
	}
	dt := now.Sub(e.adapting)
	e.adapting = now
	loads := e.takeLoads(now)
	view := e.View()
	out := make(Adapted)
	for k, svc := range e.services {
		if svc.loads == nil {
			continue
		}
		inputs := make([]loadweights.Input[ipvs.DestKey], len(svc.inputs))
		for j := range svc.inputs {
			d := &svc.spec.RealServers[j]
			in := loadweights.Input[ipvs.DestKey]{Key: d.DestKey, Age: -1}
			if v := view.of(k, d.DestKey); v.State == Up {
				in.Weight, in.Hold = float64(svc.inputs[j].Weight), !v.Memory.Ramp.IsZero()
				if svc.inputs[j].Key != d.DestKey { // not evaluated yet
					in.Weight = float64(d.InForce())
				}
			}
			if x, ok := loads[d.Addr]; ok {
				in.Load, in.Age, in.Every = x.value, max(now.Sub(x.when), 0), x.every
			}
			inputs[j] = in
		}
		if !e.decides(k) {
			svc.loads.Watch(&svc.options, inputs, dt)
		} else if svc.loads.Step(&svc.options, inputs, dt) {
			e.dirty[k] = true
		}
		states := make(map[ipvs.DestKey]loadweights.State, len(inputs))
		for j := range inputs {
			states[inputs[j].Key] = svc.loads.State(inputs[j].Key)
		}
		out[k] = states
		if e.decides(k) {
			e.reportAdapted(svc, states)
		}
	}
	e.adapted.Store(&out)
}

// takeLoads returns a copy of the reported loads, and discards old ones.
func (e *Engine) takeLoads(now time.Time) map[netip.Addr]load {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make(map[netip.Addr]load, len(e.loads))
	for a, x := range e.loads {
		if now.Sub(x.when) > loadKept {
			delete(e.loads, a)
			continue
		}
		out[a] = x
	}
	return out
}

// reportAdapted reports large changes.
func (e *Engine) reportAdapted(svc *service, states map[ipvs.DestKey]loadweights.State) {
	for j := range svc.spec.RealServers {
		d := &svc.spec.RealServers[j]
		x := states[d.DestKey]
		before, ok := svc.reported[d.DestKey]
		if !ok {
			before = 1
		}
		silent := x.Why == loadweights.Stale
		switch {
		case silent && !svc.silent[d.DestKey]:
			e.opts.Event(Event{Service: svc.spec.Name, Server: d.Name, Weight: true, Text: "no longer reports its load: its weight returns to the configured value"})
		case math.Abs(x.Factor-before) >= largeChange:
			svc.reported[d.DestKey] = x.Factor
			e.opts.Event(Event{Service: svc.spec.Name, Server: d.Name, Weight: true, Text: Adaption(x)})
		}
		if svc.silent[d.DestKey] != silent {
			svc.silent[d.DestKey] = silent
		}
	}
}

// Adaption describes the effect of a load.
func Adaption(x loadweights.State) string {
	weight := fmt.Sprintf("adaptive weight, %.0f%% of the configured weight", x.Factor*100)
	loads := fmt.Sprintf("load %.2f, mean of all %.2f", x.Load, x.Mean)
	switch x.Why {
	case loadweights.Even:
		return weight + ": " + loads + ", balanced"
	case loadweights.Lowering:
		return weight + " and decreasing: " + loads
	case loadweights.Raising:
		return weight + " and increasing: " + loads
	case loadweights.AtMin:
		return weight + ", the minimum: " + loads
	case loadweights.AtMax:
		return weight + ", the maximum: " + loads
	case loadweights.Stale:
		return weight + ": its agent no longer reports the load"
	case loadweights.Alone:
		return weight + fmt.Sprintf(": load %.2f, without another server to compare it with", x.Load)
	case loadweights.Held:
		return weight + fmt.Sprintf(": load %.2f, which is ignored while the server receives no connections or is in slow start", x.Load)
	case loadweights.Unknown:
	}
	return weight + ": its agent has not reported the load yet"
}
