package distconf

import (
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// RouteTimeouts replace other timeouts for one route. Those that are 0 replace nothing.
type RouteTimeouts struct {
	Server time.Duration // [Pool.Timeout]
	Client time.Duration // [Timeouts.Client]
	Tunnel time.Duration // [Timeouts.Tunnel]
}

type rawRouteTimeouts struct {
	Client conf.Value `yaml:"client"`
	Tunnel conf.Value `yaml:"tunnel"`
}

func (x *routeReader) routeTimeouts() RouteTimeouts {
	raw, r := x.raw, x.r.In("timeouts")
	if raw.Timeout.Set && !raw.Pool.Set {
		x.r.Errorf(raw.Timeout.Pos, "timeout", "requires a route with pool")
	}
	if raw.Timeouts.Set && !raw.Pool.Set {
		x.r.Errorf(raw.Timeouts.Pos, "timeouts", "requires a route with pool")
	}
	return RouteTimeouts{
		Server: x.r.Duration(raw.Timeout, "timeout", minTimeout, maxTimeout, 0),
		Client: r.Duration(raw.Timeouts.V.Client, "client", minTimeout, maxTimeout, 0),
		Tunnel: r.Duration(raw.Timeouts.V.Tunnel, "tunnel", minTimeout, maxTimeout, 0),
	}
}
