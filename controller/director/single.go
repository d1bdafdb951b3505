package director

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director/internal/anycast"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// Single advertises the VIPs of a controller that runs without a [Director].
//
// Deprecated: a standalone director is a [Director], too. [New] returns one if the file has no cluster mapping.
type Single struct {
	// File returns the file in force.
	File   func() *spec.File
	Health *health.Engine
	Event  func(Event) // must not block
	Log    *slog.Logger

	mu       sync.Mutex       // guards what follows
	bgp      *speaker.Updater // nil until the file has routers
	sessions *anycast.Sessions
	routes   []speaker.Route
	err      error // why the VIPs cannot be advertised
}

// Run runs the controller and advertises its VIPs until ctx ends. It withdraws them before they are removed from this host.
func (s *Single) Run(ctx context.Context, c *controller.Controller) error {
	controllerCtx, stopController := context.WithCancel(context.WithoutCancel(ctx))
	defer stopController()
	bgpCtx, stopBGP := context.WithCancel(context.WithoutCancel(ctx))
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stopBGP()
	go func() {
		defer stopController()
		select {
		case <-c.Ready():
		case <-ctx.Done():
			return
		}
		tick := time.NewTicker(anycast.EvaluateInterval)
		defer tick.Stop()
		for {
			if t := s.update(); t != nil {
				clients.Go(func() { t.Run(bgpCtx) })
			}
			select {
			case <-ctx.Done():
				s.leave()
				return
			case <-tick.C:
			}
		}
	}()
	return c.Run(controllerCtx)
}

// update advertises the VIPs on this host. If it creates a client for the speaker, it returns it, and the caller must run it.
func (s *Single) update() (created *speaker.Updater) {
	f := s.File()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bgp == nil {
		if f.BGP == nil {
			return nil
		}
		var self netip.Addr
		self, s.err = anycast.RouterIDFor(f.BGP)
		if s.err != nil {
			return nil
		}
		s.sessions = anycast.NewSessions(events(s.Event).of("bgp"))
		s.bgp = speaker.NewUpdater(self, s.Log.With("component", "bgp"))
		created = s.bgp
	}
	here, conditions := onLoopback(), anycast.Conditions(s.Health.View(), &f.Spec, nil)
	s.routes = nil
	for i := range f.Spec.VIPs {
		v := &f.Spec.VIPs[i]
		if v.Announce == spec.ByBGP && here[v.Prefix.Addr()] && !conditions[v.Prefix.Addr()].Down {
			s.routes = append(s.routes, speaker.Route{Prefix: v.Prefix, Behind: conditions[v.Prefix.Addr()].Impaired != ""})
		}
	}
	s.bgp.Set(f.BGP, s.routes)
	st, err := s.bgp.Status()
	s.sessions.Evaluate(st, err, time.Now())
	return created
}

// leave withdraws the VIPs unless they stay on this host.
func (s *Single) leave() {
	f := s.File()
	s.mu.Lock()
	t, advertised := s.bgp, len(s.routes) > 0
	s.mu.Unlock()
	if !advertised || f.BGP == nil || f.Director.OnStop == spec.Keep {
		return
	}
	select {
	case <-t.Set(f.BGP, nil):
		time.Sleep(anycast.WithdrawDelay)
	case <-time.After(anycast.MaxQuiet):
	}
}

// Routing returns how this director's VIPs are advertised; nil if there are neither routers nor VIPs that another program advertises.
func (s *Single) Routing() *gossip.Routing {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.bgp
	if t == nil {
		t = new(speaker.Updater)
	}
	out := anycast.RoutingOf(s.File(), t, s.routes)
	if out != nil && s.err != nil {
		out.Error = s.err.Error()
	}
	return out
}

// onLoopback returns the addresses of the loopback interface, which has the VIPs that are advertised over BGP.
func onLoopback() map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for _, p := range hostaddr.On(spec.Loopback) {
		out[p.Addr()] = true
	}
	return out
}
