package verdict

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
)

func TestClaimAdvice(t *testing.T) {
	s := &Site{Cluster: &api.Cluster{Members: []api.Member{{Name: "d2", State: alive}, {Name: "d3", State: "failed"}}}}
	for director, want := range map[string]string{"": "remove the address", "d2": "after a split brain", "d3": "check that TCP and UDP pass"} {
		if got := s.claimAdvice(&api.Claim{Director: director}); !strings.HasPrefix(got, want) {
			t.Errorf("claim by %q: got %q, want %q", director, got, want)
		}
	}
}
