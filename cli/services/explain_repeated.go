package services

import (
	"fmt"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/phrase"
)

// maxRepeated is the number of services that are explained if a real server is in the same state in all of them, for the same reasons.
const maxRepeated = 10

// serverCase is what services have in common if their explanations repeat each other.
type serverCase struct{ server, state, details string }

// caseOf returns the case of a service; ok is false unless it has been reduced to one real server.
func caseOf(s *api.Service) (c serverCase, ok bool) {
	if len(s.Servers) != 1 {
		return c, false
	}
	d := &s.Servers[0]
	details := []string{s.State, fmt.Sprint(isHealthy(d))}
	for _, reasons := range [][]api.Reason{s.Reasons, d.Reasons} {
		for _, r := range reasons {
			details = append(details, r.Text)
		}
	}
	return serverCase{d.Name, stateOf(d), strings.Join(details, "\n")}, true
}

// omitRepeated returns the services to explain, and a summary of the others. A node of Kubernetes may be in hundreds.
func omitRepeated(list []api.Service) (shown []api.Service, summary string) {
	counts := make(map[serverCase]int)
	var omitted []serverCase
	for i := range list {
		c, ok := caseOf(&list[i])
		counts[c]++
		switch {
		case !ok || counts[c] <= maxRepeated:
			shown = append(shown, list[i])
		case counts[c] == maxRepeated+1:
			omitted = append(omitted, c)
		}
	}
	for _, c := range omitted {
		summary += fmt.Sprintf("real server %s is likewise %s for %s; -o json lists all\n", c.server, c.state,
			phrase.Plural(counts[c]-maxRepeated, "more service"))
	}
	return shown, summary
}
