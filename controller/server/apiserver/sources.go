package apiserver

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/server/sourcereport"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

func (s *Server) sourceRoutes() routes.Table {
	writers := routes.Admins.With(access.SourceWriter)
	return routes.Table{{
		Roles: writers, Handler: routes.WithQuery(api.GetSource, s.serveSource),
		Doc:    "Get the VIPs and services of a source as YAML text, with the addresses that it may use\nThe role source gets no secrets.",
		Action: access.ReadSpec,
	}, {
		Roles: writers, Handler: routes.WithRequest(api.ApplySource, s.changeSource),
		LargeBody: true,
		Doc: "Replace the VIPs and services of a source on all directors\nIf new VIPs are in use, nothing is changed, and the error has " +
			"the code address_in_use and lists them in addresses. The role source may use neither force nor keys that affect the host.",
	}, {
		Roles: writers, Action: access.Query,
		Handler: routes.WithRequest(api.ReportSource, s.serveSourceReport),
		Doc:     "Report that the program of a source runs, and get what this director observes about the source",
	}, {
		Roles: routes.Viewers.With(access.SourceWriter),
		Handler: routes.WithQuery(api.GetSourceHistory, func(ctx context.Context, r *http.Request) ([]api.Entry, error) {
			l, err := s.sourceLog(ctx, r)
			return entriesOf(l), err
		}),
		Doc: "List the versions of a source, newest first, without their content",
	}, {
		Roles: routes.Admins,
		Handler: routes.WithQuery(api.GetSourceVersion, func(ctx context.Context, r *http.Request) (*api.Entry, error) {
			l, err := s.sourceLog(ctx, r)
			if err != nil {
				return nil, err
			}
			return versionIn(l, r.PathValue("version"))
		}),
		Doc: "Get a version of a source with its content", Action: access.ReadSpec,
	}, {
		Roles:   routes.Admins,
		Handler: routes.WithRequest(api.RollBackSource, s.changeSource),
		Doc:     "Restore a version of a source",
	}}
}

func (s *Server) sourceLog(ctx context.Context, r *http.Request) (replica.Log, error) {
	if err := checkSourceScope(ctx, r.PathValue("name")); err != nil {
		return replica.Log{}, err
	}
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return replica.Log{}, err
	}
	return s.director.Specification.SourceLog(ctx, r.PathValue("name"))
}

func (s *Server) changeSource(ctx context.Context, r *http.Request) (*admin.Changed, error) {
	if err := checkSourceScope(ctx, r.PathValue("name")); err != nil {
		return nil, err
	}
	ch, err := decodeChange(r)
	if err != nil {
		return nil, err
	}
	if u := routes.Restricted(ctx); u != nil {
		if err := s.checkSourceChange(u, r.PathValue("name"), &ch); err != nil {
			return nil, err
		}
	}
	if _, err := sourcereport.ParseSchedule([]byte(ch.Content)); err != nil {
		return nil, admin.WithNotMade(admin.Refuse(http.StatusBadRequest, "source %s: %v", r.PathValue("name"), err))
	}
	out, err := s.director.Specification.Submit(ctx, r.PathValue("name"), ch, r.PathValue("version"))
	if err == nil && !ch.DryRun {
		s.Files.Sources.Touch(r.PathValue("name"), time.Now())
	}
	if errors.Is(err, director.ErrNotReplicated) {
		return nil, NotReplicatedError(s.Config)
	}
	return hideSecrets(ctx, out), err
}

func (s *Server) serveSource(ctx context.Context, r *http.Request) (*api.Source, error) {
	l, err := s.sourceLog(ctx, r)
	if err != nil {
		return nil, err
	}
	current := s.director.Specification
	written := current.Written()
	out := &api.Source{Name: r.PathValue("name"), Version: admin.NoVersion, Skipped: make(map[string]string)}
	source := written.Spec.Source(out.Name)
	if source == nil {
		return nil, admin.Refuse(http.StatusNotFound, "source %s has just been removed", out.Name)
	}
	if head, ok := l.Head(); ok {
		out.Version, out.Content = head.Change.String(), string(head.Content)
	}
	if routes.Restricted(ctx) != nil {
		out.Content, err = withoutSecrets(out.Content)
		if err != nil {
			return nil, err
		}
	}
	used := slices.SortedFunc(maps.Keys(written.Spec.Addresses()), netip.Addr.Compare)
	out.Addresses, out.Reserved = source.Addresses, slices.DeleteFunc(used, func(a netip.Addr) bool { return !source.Contains(a) })
	for _, x := range current.Skipped() {
		if x.Source == out.Name && x.Service != "" {
			out.Skipped[x.Service] = x.Why
		}
	}
	if leader, epoch, err := current.Leader(ctx, false); err == nil && leader == s.director.Settings.Name {
		out.Leader, out.Epoch = true, epoch
	}
	s.addTopology(out)
	return out, nil
}

// addTopology adds the addresses of the directors, and the subnets of this one.
func (s *Server) addTopology(out *api.Source) {
	f, _ := s.director.Specification.InForce()
	vips := f.Spec.Addresses()
	for _, p := range hostaddr.On(f.Director.Interface) {
		// The VIP of a source stays on the interface briefly after its removal.
		removed := p.IsSingleIP() && f.Spec.InSource(p.Addr())
		if !vips[p.Addr()] && !removed && !p.Addr().IsLinkLocalUnicast() {
			out.Directors, out.Networks = append(out.Directors, p.Addr()), append(out.Networks, p.Masked())
		}
	}
	out.Directors = append(out.Directors, s.directorAddresses()...)
	slices.SortFunc(out.Directors, netip.Addr.Compare)
	out.Directors = slices.Compact(out.Directors)
}

// directorAddresses returns the addresses that the directors have in the cluster.
func (s *Server) directorAddresses() (out []netip.Addr) {
	for _, m := range s.director.Node.Members() {
		if m.Role == cluster.Director && m.State != cluster.Left && !s.director.Settings.Standalone {
			out = append(out, m.Address.Addr().Unmap())
		}
	}
	return out
}
