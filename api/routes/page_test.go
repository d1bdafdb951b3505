package routes

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

// A server that the same drain affects is no substitute.
func TestPreviewOfADrainOfSeveralServers(t *testing.T) {
	list := &api.Services{Services: []api.Service{{Name: "web",
		Servers: []api.Server{{Name: "10.0.0.11", State: admin.In}, {Name: "10.0.0.11:8080", State: admin.In}}}}}
	q := &admin.Drain{ServerDrain: admin.ServerDrain{Service: "web", Server: "10.0.0.11"}}
	got := strings.Join(expectedEffects(list, q, []string{"web/10.0.0.11", "web/10.0.0.11:8080"}), "\n")
	if strings.Count(got, "NO OTHER REAL SERVER IS IN SERVICE") != 2 {
		t.Errorf("the preview is\n%s", got)
	}
}
