package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/problem"
)

// readSorryServers requests what the active director has concluded from its echoes to sorry servers. A notice is no finding, because
// the firewall of a working server can cause it.
func readSorryServers(f *Facts, ask askFunc) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		if !slices.ContainsFunc(f.services(), func(s *spec.Service) bool { return s.Health.Sorry.Addr.IsValid() }) {
			return nil, nil
		}
		verdict, err := askDirector(ctx, f, ask, api.GetVerdict)
		found := slices.DeleteFunc(verdict.Problems, func(p problem.Problem) bool {
			return p.Code != "sorry_server" || p.Severity == problem.Notice
		})
		return func(f *Facts) { f.sorryServers = found }, err
	}
}

func unusableSorryServers(f *Facts) (out []Finding) {
	for i := range f.sorryServers {
		p := &f.sorryServers[i]
		out = append(out, Finding{What: p.Text + ": " + p.Cause, Host: p.Server,
			Breaks:  fmt.Sprintf("clients of service %q may get no response while too few real servers are up", p.Service),
			Command: "ip -brief address; ss -lntu  # " + p.Fix})
	}
	return out
}
