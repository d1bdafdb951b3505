package loadweights

import (
	"math"
	"time"
)

const (
	// Every is the interval at which Step must be called.
	Every = time.Second
	// maxStep limits the time that one step accounts for: after a longer pause the loads are not current.
	maxStep = 3 * time.Second
	// reportDelay is the maximum age of a load when it arrives: the interval of the agent plus its heartbeat.
	reportDelay = 2 * time.Second
	// floor is the mean load below which deviations are weighted less, because no server is busy.
	floor = 0.1
	// rest is the relative change of a factor that is required before it takes effect.
	rest = 0.04
	// leastCaution is the minimum caution of a server whose factor has often changed direction. It is also the amount that the caution
	// recovers per second. Faster recovery would prolong oscillations that last for minutes.
	leastCaution = 1.0 / 32
	cautionBack  = 0.003
	// swing is the minimum movement of a factor in one direction before a change of direction counts; smaller ones are noise.
	swing = 0.05
	// maxLoad is the maximum load that is used. A long queue takes as long to shrink as it took to grow. If its whole length counted as a
	// deviation, the factor of its server would be far too low by then.
	maxLoad = 2
)

// Options configure how factors change.
type Options struct {
	Min, Max  float64       // limits of factors: 0 < Min <= 1 <= Max
	DeadBand  float64       // deviation from the mean load that is ignored, 0 .. 1
	Smoothing time.Duration // time constant for averaging loads
	Up, Down  float64       // maximum relative change of a factor per second
	Stale     time.Duration // maximum age of a load
	// Memory is how long the scheduler counts ended connections; 0: not at all.
	Memory time.Duration
}

// gain returns k, per second. With a scheduler memory of m and no delay, the lead of the scheduler cancels the integrator at frequencies
// above 1/m. What remains is a lag with the gain k·m, which is at most 2.
func (o *Options) gain() float64 {
	return 1 / max(4*(o.Smoothing+reportDelay), o.Memory/2).Seconds()
}

// slew returns the maximum change of the logarithm of a factor per second, down and up. If the scheduler remembers connections, a server
// receives none while its share is reduced faster than they are forgotten; a third of that rate is kept free.
func (o *Options) slew() (down, up float64) {
	down, up = o.Down, o.Up
	if o.Memory > 0 {
		most := 2 / (3 * o.Memory.Seconds())
		down, up = min(down, most), min(up, most)
	}
	return down, up
}

// Input has the data of a real server for a step.
type Input[K comparable] struct {
	Key    K
	Weight float64 // weight without a factor; 0 for a server that receives no connections
	Load   float64
	Age    time.Duration // age of Load; negative if there is none
	Every  time.Duration // interval of load reports: infrequent loads become stale later than [Options.Stale], after two missing reports
	Hold   bool          // its load does not reflect its share yet: the factor is kept
}

// Why explains the current change of a factor.
type Why uint8

const (
	Unknown  Why = iota // no load has been reported yet
	Even                // its load is close to the mean
	Lowering            // its load is higher than that of the others
	Raising             // its load is lower
	AtMin               // its load is higher, and the factor is at its minimum
	AtMax               // its load is lower, and the factor is at its maximum
	Stale               // its load is no longer reported: the factor returns to 1
	Alone               // there is no other load to compare it with: the factor returns to 1
	Held                // it receives no connections, or is in slow start
)

// State is the state of a real server.
type State struct {
	Factor float64 // effective factor
	Load   float64 // smoothed load
	Mean   float64 // mean load of the pool
	Why    Why
}

// Pool has the factors of the real servers of one service. The zero value is ready to use, with all factors at 1.
type Pool[K comparable] struct {
	servers map[K]*server
	mean    float64
}

type server struct {
	load    float64
	known   bool    // load is valid
	factor  float64 // exact result
	effect  float64 // effective factor
	caution float64
	run     float64 // movement of the logarithm of factor in one direction
	moving  bool    // it has left the dead band
	why     Why
}

func (p *Pool[K]) of(k K) *server {
	s := p.servers[k]
	if s == nil {
		if p.servers == nil {
			p.servers = make(map[K]*server)
		}
		s = &server{factor: 1, effect: 1, caution: 1}
		p.servers[k] = s
	}
	return s
}

// State returns the state of a real server.
func (p *Pool[K]) State(k K) State {
	s := p.servers[k]
	if s == nil {
		return State{Factor: 1, Mean: p.mean}
	}
	return State{Factor: s.effect, Load: s.load, Mean: p.mean, Why: s.why}
}

// Factor returns the effective factor of a real server.
func (p *Pool[K]) Factor(k K) float64 {
	if s := p.servers[k]; s != nil {
		return s.effect
	}
	return 1
}

// Adopt sets the factor of a real server to that of another director, and reports whether it has changed. An invalid factor counts as 1.
func (p *Pool[K]) Adopt(k K, factor float64) bool {
	if !(factor > 0 && factor <= 1000) {
		factor = 1
	}
	if factor == 1 && p.servers[k] == nil {
		return false
	}
	s := p.of(k)
	changed := s.effect != factor
	s.factor, s.effect, s.run, s.moving = factor, factor, 0, false
	return changed
}

// Watch processes loads without changing factors, for a standby director. dt is the time since the last call.
func (p *Pool[K]) Watch(o *Options, inputs []Input[K], dt time.Duration) {
	if len(p.servers) > len(inputs) {
		p.forget(inputs)
	}
	a := 1 - math.Exp(-max(dt, 0).Seconds()/max(o.Smoothing, time.Millisecond).Seconds())
	for i := range inputs {
		in := &inputs[i]
		fresh := in.Age >= 0 && in.Age <= max(o.Stale, in.Every*5/2) && in.Load >= 0 // false for NaN
		if !fresh && p.servers[in.Key] == nil {
			continue
		}
		s := p.of(in.Key)
		switch load := min(in.Load, maxLoad); {
		case !fresh && s.known:
			s.known, s.why = false, Stale
		case !fresh:
		case !s.known:
			s.load, s.known = load, true
		default:
			s.load += a * (load - s.load)
		}
	}
	p.mean = p.meanOf(inputs)
	for i := range inputs {
		s := p.compared(&inputs[i])
		if s == nil {
			continue
		}
		if e := s.deviation(p.mean); math.Abs(e) <= o.DeadBand {
			s.why = Even
		} else {
			s.explain(o, e > 0)
		}
	}
}

// deviation returns the relative deviation of a server's load from the mean.
func (s *server) deviation(mean float64) float64 { return (s.load - mean) / max(mean, floor) }

// explain records the direction in which the factor of a server moves.
func (s *server) explain(o *Options, down bool) {
	switch {
	case down && s.factor <= o.Min*(1+rest): // the normalisation may have raised it slightly
		s.why = AtMin
	case down:
		s.why = Lowering
	case s.factor >= o.Max*(1-rest):
		s.why = AtMax
	default:
		s.why = Raising
	}
}

// meanOf returns the mean load of the compared servers, weighted by their share: the expected load for a new connection.
func (p *Pool[K]) meanOf(inputs []Input[K]) float64 {
	sum, all := 0.0, 0.0
	for i := range inputs {
		if s := p.compared(&inputs[i]); s != nil {
			w := inputs[i].Weight * s.factor
			sum += w * s.load
			all += w
		}
	}
	if all == 0 {
		return 0
	}
	return sum / all
}

// compared returns the server of an input if its load is compared with others, otherwise nil.
func (p *Pool[K]) compared(in *Input[K]) *server {
	if s := p.servers[in.Key]; s != nil && s.known && in.Weight > 0 && !in.Hold {
		return s
	}
	return nil
}

// Step processes loads and updates the factors. It reports whether an effective factor has changed. dt is the time since the last step.
func (p *Pool[K]) Step(o *Options, inputs []Input[K], dt time.Duration) (changed bool) {
	dt = min(max(dt, 0), maxStep)
	p.Watch(o, inputs, dt)
	n := 0
	for i := range inputs {
		if p.compared(&inputs[i]) != nil {
			n++
		}
	}
	down, up := o.slew()
	down, up = down*dt.Seconds(), up*dt.Seconds()
	for i := range inputs {
		in := &inputs[i]
		s := p.servers[in.Key]
		switch judged := p.compared(in); {
		case s == nil:
		case judged == nil && s.known && in.Hold && in.Weight > 0:
			s.why = Held
		case judged == nil || n < 2:
			switch {
			case !s.known:
				if s.why != Unknown {
					s.why = Stale
				}
			case in.Weight == 0:
				s.why = Held
			default:
				s.why = Alone
			}
			if way := -math.Log(s.factor); way < -down || way > up {
				s.factor *= math.Exp(min(max(way, -down), up))
			} else {
				s.factor = 1
			}
			s.run, s.moving = 0, false
		default:
			s.move(o, p.mean, dt, down, up)
		}
	}
	if n >= 2 {
		p.preserve(o, inputs)
	}
	for i := range inputs {
		s := p.servers[inputs[i].Key]
		if s == nil {
			continue
		}
		end := s.factor == 1 || s.factor == o.Min || s.factor == o.Max // limits must be reached exactly
		if d := math.Abs(s.factor - s.effect); d > rest*s.effect || d > 0 && end {
			// Rounded to thousandths, the precision in which directors replicate factors.
			s.effect, changed = math.Round(s.factor*1000)/1000, true
		}
	}
	return changed
}

// move changes the factor of a server according to the control law.
func (s *server) move(o *Options, mean float64, dt time.Duration, down, up float64) {
	e := s.deviation(mean)
	switch {
	case math.Abs(e) > o.DeadBand:
		s.moving = true
	case math.Abs(e) < o.DeadBand/2:
		s.moving = false
	}
	s.caution = min(s.caution*(1+cautionBack*dt.Seconds()), 1)
	if !s.moving {
		s.why = Even
		return
	}
	if e*s.run > 0 { // it has moved against e
		if math.Abs(s.run) > swing {
			s.caution = max(s.caution/2, leastCaution)
		}
		s.run = 0
	}
	step := min(max(-o.gain()*dt.Seconds()*s.caution*e, -down), up)
	s.run += step
	s.factor *= math.Exp(step)
	s.explain(o, step < 0)
}

// preserve limits the factors of the compared servers, and normalises the factors so that the sum of the weights is constant: the kernel's
// table keeps its scale, and a server without a load its share.
func (p *Pool[K]) preserve(o *Options, inputs []Input[K]) {
	for range 4 { // servers at a limit leave the rest to the others
		want, sum := 0.0, 0.0
		for i := range inputs {
			in := &inputs[i]
			want += in.Weight
			if s := p.compared(in); s != nil {
				s.factor = min(max(s.factor, o.Min), o.Max)
				sum += in.Weight * s.factor
			} else if s := p.servers[in.Key]; s != nil {
				want -= in.Weight * s.factor
			} else {
				want -= in.Weight
			}
		}
		if want <= 0 || math.Abs(sum-want) < want*1e-6 {
			return
		}
		for i := range inputs {
			if s := p.compared(&inputs[i]); s != nil {
				s.factor = min(max(s.factor*want/sum, o.Min), o.Max)
			}
		}
	}
}

// forget removes the servers that no longer exist.
func (p *Pool[K]) forget(inputs []Input[K]) {
	there := make(map[K]bool, len(inputs))
	for i := range inputs {
		there[inputs[i].Key] = true
	}
	for k := range p.servers {
		if !there[k] {
			delete(p.servers, k)
		}
	}
}
