package plannedwork

import (
	"reflect"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

func TestServersThatDoNotServe(t *testing.T) {
	out := func(reasons ...api.Reason) api.Server {
		return api.Server{State: api.Out, Listed: true, Reasons: reasons}
	}
	byAgent := api.Server{State: admin.Drained, Drain: new(api.Drain), Reasons: []api.Reason{{Source: "agent", Change: "start it"}}}
	for name, c := range map[string]struct {
		entries []api.Server // one in each service
		want    *Server
	}{
		"serving":             {[]api.Server{{State: admin.In}}, nil},
		"idle":                {[]api.Server{out(api.Reason{Code: api.ReasonIdle})}, nil},
		"failed":              {[]api.Server{out()}, &Server{}},
		"with weight 0":       {[]api.Server{{State: admin.Drained, Listed: true}}, &Server{Drained: true}},
		"a former member":     {[]api.Server{{State: api.Out, Reasons: []api.Reason{{Code: api.ReasonLeft}}}}, &Server{Member: true}},
		"a member and listed": {[]api.Server{{State: api.Out}, out()}, &Server{Member: true}},
		"failed and drained":  {[]api.Server{out(), byAgent}, &Server{ByAgent: true, Member: true, Undo: map[string]string{"": "start it"}}},
	} {
		s := make(Servers)
		for _, d := range c.entries {
			s.Add(&api.Service{Servers: []api.Server{d}})
		}
		if c.want != nil {
			c.want.Services = make([]string, len(c.entries))
		}
		if got := s[""]; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
