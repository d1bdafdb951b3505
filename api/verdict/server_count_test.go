package verdict

import (
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

func TestServersCountOnce(t *testing.T) {
	var c serverCount
	for _, state := range []string{admin.In, api.Out, admin.In} {
		c.add(&api.Service{Servers: []api.Server{{Name: "a", State: admin.In}, {Name: "b", State: state}}})
	}
	if c.in() != 1 || len(c) != 2 {
		t.Errorf("%d of %d are in", c.in(), len(c))
	}
}
