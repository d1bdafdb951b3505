package apiserver

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/controller/spec"
)

func TestDrainedMembersBlockADowngrade(t *testing.T) {
	s := &spec.Spec{Services: make([]spec.Service, 2)}
	if got := downgradeObstacle(s); got != "" {
		t.Errorf("without drains: %s", got)
	}
	for i := range s.Services {
		s.Services[i].SetMemberDrain("web2", spec.Drain{On: true})
	}
	if got := downgradeObstacle(s); !strings.HasPrefix(got, "web2 (") {
		t.Errorf("got %q", got)
	}
}
