package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

const (
	// viewTimeout limits the wait for the view of one director, which may itself wait 2 s for another.
	viewTimeout = 3 * time.Second
	// selfDrainTimeout limits the wait for a drain, which may queue behind others.
	selfDrainTimeout = 25 * time.Second
)

var errNoCluster = admin.Refuse(http.StatusUnprocessableEntity, "this agent has no directors to ask, because its file has no cluster")

// Drain implements [routes.OwnHost]. m is nil outside a cluster.
func (m *member) Drain(ctx context.Context, q admin.Drain) (*admin.Changed, error) {
	if err := m.checkSelf(q.Server); err != nil {
		return nil, admin.WithNotMade(err)
	}
	out, err := m.askDirectors(ctx, api.SelfRequest{Drain: &q})
	return out.Changed, err
}

// DrainProgress implements [routes.OwnHost]. m is nil outside a cluster.
func (m *member) DrainProgress(ctx context.Context, t admin.DrainTarget) (*admin.DrainProgress, error) {
	if err := m.checkSelf(t.Server); err != nil {
		return nil, err
	}
	out, err := m.askDirectors(ctx, api.SelfRequest{Progress: &t})
	return out.Progress, err
}

// checkSelf returns an error unless server is the name of this agent. m is nil outside a cluster.
func (m *member) checkSelf(server string) error {
	switch {
	case m == nil:
		return errNoCluster
	case server != m.node.Name():
		return admin.Refuse(http.StatusForbidden, "the agent %s only drains its own host: drain %q on a director", m.node.Name(), server)
	}
	return nil
}

// Services implements [routes.OwnHost]. m is nil outside a cluster.
func (m *member) Services(ctx context.Context) (*api.Services, error) {
	if m == nil {
		return nil, errNoCluster
	}
	ctx, cancel := context.WithTimeout(ctx, viewTimeout) // for all directors: monitoring agents wait for about 10 s
	defer cancel()
	out, err := m.askDirectors(ctx, api.SelfRequest{})
	return out.Services, err
}

// askDirectors returns the response of the first live director that can give one. Drains may be repeated, so it also tries the next one
// if the outcome is unknown.
func (m *member) askDirectors(ctx context.Context, q api.SelfRequest) (api.SelfResponse, error) {
	limit := viewTimeout
	if q.Drain != nil {
		limit = selfDrainTimeout
	}
	var failure error
	for _, name := range m.liveDirectors() {
		attempt, cancel := context.WithTimeout(ctx, limit)
		out, err := api.SelfCall.Ask(attempt, m.node, name, q)
		cancel()
		switch _, rejected := errors.AsType[*cluster.RemoteError](err); {
		case rejected: // Remnant of 0.10: it lacks this request.
			failure = cmp.Or(failure, admin.WithNotMade(fmt.Errorf("director %s does not support requests of agents: upgrade it first", name)))
		case err != nil && q.Drain != nil:
			failure = admin.UnknownOutcome(err)
		case err != nil:
			failure = admin.WithNotMade(err)
		case out.Error == nil:
			return out, nil
		default:
			out.Error.Status, failure = out.Status, out.Error
			if out.Status != http.StatusServiceUnavailable {
				return api.SelfResponse{}, failure
			}
		}
	}
	return api.SelfResponse{}, cmp.Or(failure, admin.WithNotMade(errors.New("no director is reachable")))
}

// liveDirectors returns the names of the live directors, first the active ones.
func (m *member) liveDirectors() []string {
	var active, others []string
	for name, d := range gossip.DirectorRecord.Alive(m.node) {
		if len(d.Active) > 0 {
			active = append(active, name)
		} else {
			others = append(others, name)
		}
	}
	return slices.Concat(active, others)
}
