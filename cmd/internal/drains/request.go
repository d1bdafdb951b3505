package drains

import (
	"context"
	"errors"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
)

// Request starts or ends the drain of a real server.
type Request struct {
	Service edit.Ref
	One     bool // only in Service; otherwise in all services, and in the pools of distributors
	Server  edit.ServerRef
	End     bool
	Policy  func(*spec.DrainPolicy) // changes the policy of the service; may be nil
	Weight  uint32                  // with End: the new weight; 0 for the previous one
}

// Edit returns the change for a request. It includes the [Aliases] of the server. members are the nodes of the cluster, and doc is the
// specification in force, which only End needs.
func (q Request) Edit(ctx context.Context, d Director, members []api.Member, doc *api.Document) (edit.Change, error) {
	pooled, err := Members(ctx, d, q.Server)
	if err != nil {
		return nil, err
	}
	if q.Policy == nil {
		q.Policy = func(*spec.DrainPolicy) {}
	}
	now := time.Now()
	direct := Start(q.Service, q.One, q.Server, pooled, q.Policy, now)
	if q.End {
		var before map[string]spec.RealServer
		if q.Weight == 0 && doc.Replicated {
			if before, err = Formerly(ctx, d, doc, q.Server); err != nil {
				return nil, err
			}
		}
		direct = End(q.Service, q.One, q.Server, pooled, q.Weight, before)
	}
	return func(s *spec.Spec) error {
		if _, err := q.Service.Find(s); q.One && len(s.Sources) > 0 && err != nil {
			return err // which names the owners
		}
		aliases := FindAliases(s, members, q.Server)
		err := direct(s)
		if err != nil && !errors.Is(err, ErrNoServer) {
			return err
		}
		if q.One && err == nil && !q.Server.Addr.IsValid() {
			return nil // the service has exactly this name
		}
		found := q.editAliases(s, aliases, now)
		if !q.One {
			names := append(DistributorNames(&s.Distribution, members, q.Server), aliases.Pools...)
			setDrained(&s.Distribution, names, !q.End)
			found = found || len(names) > 0
		}
		if found {
			return nil
		}
		return err
	}, nil
}

// editAliases starts or ends the drains of the aliases in services, and reports whether there are any. Their weights stay unchanged.
func (q Request) editAliases(s *spec.Spec, aliases Aliases, now time.Time) (found bool) {
	only, _ := q.Service.Find(s)
	for i := range s.Services {
		svc := &s.Services[i]
		if q.One && svc != only {
			continue
		}
		endpoint := svc.Endpoint()
		for j := range svc.RealServers {
			r := &svc.RealServers[j]
			if !aliases.Has(endpoint, r.Name) {
				continue
			}
			found = true
			if q.End {
				r.Drain = spec.Drain{}
			} else {
				startDrain(svc, r, q.Policy, now)
			}
		}
	}
	return found
}
