package spec

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// PoolTickets configures how long the members of a pool use their shared TLS session ticket keys.
type PoolTickets struct {
	Pool string
	tickets.Policy
}

type rawTickets struct {
	Pool     conf.Value `yaml:"pool"`
	Rotate   conf.Value `yaml:"rotate"`
	Lifetime conf.Value `yaml:"lifetime"`
}

// TicketPolicy returns the policy of a pool, or the default.
func (s *Spec) TicketPolicy(pool string) tickets.Policy {
	for _, t := range s.Tickets {
		if t.Pool == pool {
			return t.Policy
		}
	}
	return tickets.DefaultPolicy
}

// tickets reads the policies. The services must have been read before.
func (rd *reader) tickets(raw *rawFile) {
	seen := make(map[string]conf.Pos)
	for i, w := range raw.Tickets.V {
		r, v := rd.In("%s", label("tickets", i, w.V.Pool)), &w.V
		if !r.Required(v.Pool, "pool", w.Pos) {
			continue
		}
		t := PoolTickets{Pool: strings.Clone(v.Pool.Text)}
		if first, again := seen[t.Pool]; again {
			r.Errorf(v.Pool.Pos, "pool", "%q is already configured in line %d", t.Pool, first.Line)
			continue
		}
		seen[t.Pool] = v.Pool.Pos
		switch {
		case !clusterconf.ValidName(t.Pool):
			r.Errorf(v.Pool.Pos, "pool", "%q must be %s", t.Pool, clusterconf.NameRule)
		case !slices.ContainsFunc(rd.file.Spec.Services, func(s Service) bool { return s.HasPool(t.Pool) }):
			rd.warn(v.Pool.Pos, label("tickets", i, v.Pool), "no service has the pool %q", t.Pool)
		}
		t.Rotate = r.Duration(v.Rotate, "rotate", tickets.MinRotate, tickets.MaxRotate, tickets.DefaultRotate)
		// HAProxy supports only three keys. A shorter lifetime would reject tickets of members that switch keys slightly later.
		t.Lifetime = r.Duration(v.Lifetime, "lifetime", t.Rotate*3/2, 2*t.Rotate, 2*t.Rotate)
		rd.file.Spec.Tickets = append(rd.file.Spec.Tickets, t)
	}
}

// Format returns t as an element of the list of policies, without the dash.
func (t *PoolTickets) Format() string {
	text := "{pool: " + conf.FormatText(t.Pool) + ", rotate: " + conf.FormatDuration(t.Rotate)
	if t.Lifetime != 2*t.Rotate {
		text += ", lifetime: " + conf.FormatDuration(t.Lifetime)
	}
	return text + "}"
}
