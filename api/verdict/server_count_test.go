package verdict

import (
	"testing"

	"github.com/drover-lb/drover/api"
)

func TestServersCountOnce(t *testing.T) {
	var c serverCount
	for _, state := range []string{api.In, api.Out, api.In} {
		c.add(&api.Service{Servers: []api.Server{{Name: "a", State: api.In}, {Name: "b", State: state}}})
	}
	if c.in() != 1 || len(c) != 2 {
		t.Errorf("%d of %d are in", c.in(), len(c))
	}
}
