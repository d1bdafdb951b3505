package apiserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/admin"
)

// keys lists or changes the keys of the gossip.
func (s *Server) keys(ctx context.Context, k api.Key) ([]api.KeyAnswer, error) {
	if err := s.needsCluster("it has no cluster keys"); err != nil {
		return nil, err
	}
	node := s.director.Node
	var list []cluster.KeyState
	var err error
	switch k.Op {
	case "list":
		list, err = node.Keys(ctx)
	case "add":
		list, err = node.AddKeyTo(ctx, k.Key, k.Nodes)
	case "use":
		list, err = node.UseKeyOn(ctx, k.Key, k.Nodes)
	case "remove":
		list, err = node.RemoveKeyFrom(ctx, k.Key, k.Nodes)
	default:
		return nil, admin.Refuse(http.StatusBadRequest, "%q is not one of: list, add, use, remove", k.Op)
	}
	if err != nil && len(list) == 0 {
		return nil, admin.Refuse(http.StatusBadRequest, "%v", err)
	}
	if k.Op != "list" {
		s.events.Add(slog.LevelInfo, "keys", "%s", keysChanged(k.Op, list, err))
	}
	if errors.Is(err, cluster.ErrUnchanged) {
		return nil, admin.Refuse(http.StatusBadRequest, "%v (drover keys list shows the keys of each node)", err)
	}
	out := []api.KeyAnswer{}
	for _, s := range list {
		a := api.KeyAnswer{Node: s.Node, Keys: s.Keys}
		if s.Err != nil {
			a.Error = s.Err.Error()
		}
		out = append(out, a)
	}
	if k.Op != "list" {
		for _, m := range node.Members() {
			if m.State == cluster.Failed {
				out = append(out, api.KeyAnswer{Node: m.Name, Down: true})
			}
		}
	}
	return out, nil
}

// keysChanged returns the event text for a key operation with these results.
func keysChanged(op string, list []cluster.KeyState, err error) string {
	done := 0
	for _, s := range list {
		if s.Err == nil {
			done++
		}
	}
	switch {
	case err == nil:
		return fmt.Sprintf("%s of a key: on %d of %d nodes", op, done, len(list))
	case done == 0 || errors.Is(err, cluster.ErrUnchanged):
		return fmt.Sprintf("%s of a key: refused: %v", op, err)
	}
	return fmt.Sprintf("%s of a key: on %d of %d nodes: %v", op, done, len(list), err)
}

// changeTickets changes the session ticket keys on the active director.
func (s *Server) changeTickets(ctx context.Context, ch admin.TicketChange) ([]admin.TicketPool, error) {
	ch.Who = apisocket.Caller(ctx, ch.Who)
	who, _, err := s.director.Specification.Leader(ctx, true)
	switch {
	case err != nil:
		return nil, err
	case who == s.director.Settings.Name:
		return s.Tickets.Change(ctx, ch)
	}
	return s.Tickets.Forward(ctx, who, ch)
}
