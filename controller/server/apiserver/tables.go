package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

func (s *Server) setTimeouts(ctx context.Context, t api.Timeouts) ([]api.NodeTimeouts, error) {
	if t == (api.Timeouts{}) {
		return nil, admin.Refuse(http.StatusBadRequest, "the request has no timeout")
	}
	if err := s.specifiedTimeouts(); err != nil {
		return nil, err
	}
	return s.timeouts(ctx, t)
}

// specifiedTimeouts returns an error if the specification has timeouts, which would override others.
func (s *Server) specifiedTimeouts() error {
	if wanted, _ := s.View.Specifications(); wanted.Timeouts != (ipvs.Timeouts{}) {
		return admin.Refuse(400, "the specification has timeouts: %s; change them there, with drover apply or in the director's file",
			spec.FormatTimeouts(wanted.Timeouts))
	}
	return nil
}

// timeouts sets the timeouts other than 0 on all reachable directors.
func (s *Server) timeouts(ctx context.Context, t api.Timeouts) ([]api.NodeTimeouts, error) {
	here, err := s.Timeouts.Set(ctx, t)
	if err != nil {
		return nil, err
	}
	dir, peers := s.director, s.director.Membership.Peers()
	got, failed := siteview.AskTables[api.Timeouts](ctx, s.View, peers, siteview.TableRequest{Op: "timeouts", Timeouts: t})
	got[dir.Settings.Name] = *here
	out := []api.NodeTimeouts{{Node: dir.Settings.Name, Timeouts: *here}}
	for _, peer := range peers {
		out = append(out, api.NodeTimeouts{Node: peer, Error: failed[peer], Timeouts: got[peer]})
	}
	if t != (api.Timeouts{}) {
		s.events.Add(slog.LevelInfo, "timeouts", "timeouts of connections set: tcp %d, tcpfin %d, udp %d seconds (0: unchanged)%s",
			t.TCP, t.TCPFin, t.UDP, s.unconfirmed(slices.Collect(maps.Keys(got))))
	}
	return out, nil
}

// unconfirmed returns the end of an event that names the directors other than done, including unreachable ones; "" if there are none.
func (s *Server) unconfirmed(done []string) string {
	all := s.director.Membership.Directors()
	directors := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(done, name) })
	if len(directors) == 0 {
		return ""
	}
	return "; not confirmed by " + strings.Join(directors, ", ")
}

// serveTable handles a [siteview.TableRequest].
func (s *Server) serveTable(ctx context.Context, r siteview.TableRequest) ([]byte, error) {
	switch r.Op {
	case "list":
		return s.View.Counters(ctx, r.OnlyTraffic)
	case "zero":
		return []byte("{}"), s.resetLocal(ctx, r.Service)
	case "timeouts":
		t, err := s.Timeouts.Set(ctx, r.Timeouts)
		if err != nil {
			return nil, err
		}
		return json.Marshal(t)
	}
	return nil, fmt.Errorf("%q is not one of: list, zero, timeouts", r.Op)
}

// resetCounters resets the counters on all reachable directors.
func (s *Server) resetCounters(ctx context.Context, z api.Zero) (*api.Zeroed, error) {
	key := z.Service
	if key != "" {
		written, _ := s.View.Specifications()
		i := slices.IndexFunc(written.Services, func(x spec.Service) bool {
			return x.Name == key || x.Key.String() == key ||
				x.Endpoint() == key
		})
		if i < 0 {
			return nil, admin.Refuse(http.StatusNotFound, "there is no service %q", key)
		}
		key = written.Services[i].Key.String()
	}
	if err := s.resetLocal(ctx, key); err != nil {
		return nil, err
	}
	dir := s.director
	done, failed := siteview.AskTables[struct{}](ctx, s.View, dir.Membership.Peers(), siteview.TableRequest{Op: "zero", Service: key})
	out := &api.Zeroed{Done: append([]string{dir.Settings.Name}, slices.Sorted(maps.Keys(done))...), Failed: failed}
	s.events.Add(slog.LevelInfo, "zero", "counters reset: %s%s", cmp.Or(key, "all"), s.unconfirmed(out.Done))
	return out, nil
}

// resetLocal resets the counters of one service, or of all, in this director's kernel.
func (s *Server) resetLocal(ctx context.Context, key string) error {
	if key == "" {
		return errors.Join(s.Apply(ctx, []ipvs.Command{ipvs.ZeroAll()})...)
	}
	table, err := s.director.Planner.Table(ctx)
	if err != nil {
		return err
	}
	for i := range table {
		if table[i].Key.String() == key {
			return errors.Join(s.Apply(ctx, []ipvs.Command{ipvs.Zero(table[i].Key)})...)
		}
	}
	return fmt.Errorf("the kernel has no service %s", key)
}
