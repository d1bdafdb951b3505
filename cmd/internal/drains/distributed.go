package drains

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
)

// ErrNoServer is the error if no service has a real server.
var ErrNoServer = errors.New("drover service list shows the existing ones")

// WithDistributors extends a change of a real server's drain in all services to the pools of distributors. If on is set, it starts the
// drain, and otherwise it ends it.
func WithDistributors(ctx context.Context, d *api.Client, server edit.ServerRef, on bool, change edit.Change) (edit.Change, error) {
	var c api.Cluster
	if err := d.Do(ctx, "GET", "/v1/cluster", nil, &c); err != nil {
		var refused *api.Error
		if errors.As(err, &refused) { // a standalone director has no distributors
			return change, nil
		}
		return nil, err
	}
	return func(s *spec.Spec) error {
		err := change(s)
		if err != nil && !errors.Is(err, ErrNoServer) {
			return err
		}
		name, known := distributorName(&s.Distribution, c.Members, server)
		if !known {
			return err
		}
		list := &s.Distribution.Drained
		i := slices.Index(*list, name)
		if on && i < 0 {
			*list = append(*list, name)
		} else if !on && i >= 0 {
			*list = slices.Delete(*list, i, i+1)
		}
		return nil
	}, nil
}

// distributorName returns the name of a real server in the pools of distributors, if they have it.
func distributorName(d *spec.Distribution, members []api.Member, server edit.ServerRef) (name string, known bool) {
	if slices.Contains(d.Drained, server.Name) { // even if it has left its pool
		return server.Name, true
	}
	for _, pool := range d.PoolConfigs() {
		for _, s := range pool.Servers {
			if s.Name == server.Name || server.Addr.IsValid() && s.Address.Addr() == server.Addr && (server.Port == 0 || s.Address.Port() == server.Port) {
				return s.Name, true
			}
		}
		for _, m := range members {
			if a := m.Agent; a != nil && a.Pool == pool.Name && (m.Name == server.Name || server.Addr.IsValid() && a.Address == server.Addr) {
				return m.Name, true
			}
		}
	}
	return "", false
}

// Progress describes the drain of a real server on distributors; "" if none is involved. open is set while some have
// active requests to it, or have not received the drain yet.
func Progress(c *api.Cluster, server edit.ServerRef) (text string, open bool) {
	busy, late := 0, []string{}
	seen := false
	for _, m := range c.Members {
		d := m.Distributor
		if d == nil || d.Version == "" || m.State != "alive" {
			continue
		}
		seen = true
		busy += d.Busy[server.Name]
		if d.Version != c.Spec.Version {
			late = append(late, m.Name)
		}
	}
	switch {
	case !seen:
		return "", false
	case len(late) > 0:
		return "distributors that have not received it yet: " + strings.Join(late, ", "), true
	case busy > 0:
		return fmt.Sprintf("distributors: %d active requests", busy), true
	}
	return "distributors: no active requests", false
}
