package verdict

import (
	"fmt"
	"maps"
	"slices"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/internal/plaintext"
)

// OfRealServer returns the verdict on one real server, according to its agent.
func OfRealServer(s *api.RealServer) api.Verdict {
	var r report
	ready := 0
	for _, v := range s.VIPs {
		if v.Ready {
			ready++
			continue
		}
		r.add(vipNotReady, api.Problem{VIP: v.Address.String(), Text: fmt.Sprintf("VIP %s is not ready", v.Address),
			Cause: v.Problem("this host")})
	}
	for _, service := range slices.Sorted(maps.Keys(s.Down)) {
		r.add(serviceDown, api.Problem{Service: service, Text: service + " is down", Cause: s.Down[service]})
	}
	if s.SettingsError != "" {
		r.add(hostProblem, api.Problem{Text: "kernel settings cannot be applied", Cause: s.SettingsError})
	}
	if s.Draining {
		r.add(draining, api.Problem{Text: "the server is draining"})
	}
	return r.verdict(fmt.Sprintf("%d of %s ready", ready, plaintext.Plural(len(s.VIPs), "VIP")))
}
