package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
)

func TestExplainOmitsOnlyRepetitions(t *testing.T) {
	list := make([]api.Service, 500)
	for i := range list {
		node := api.Server{Name: "n1", State: api.Out, Reasons: []api.Reason{{Text: "no response"}}}
		list[i] = api.Service{Name: fmt.Sprint("s", i), State: admin.In, Servers: []api.Server{node}}
	}
	list[200].Servers[0].Reasons[0].Text = "HTTP 503"
	list[300].State = api.Out
	got := Explain(list, output.Paint{}, time.Now())
	for _, want := range []string{"service s0 ", "service s200 ", "service s300 ", "n1 is likewise out for 488 more services"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
	if n := strings.Count(got, "service s"); n != maxRepeated+2 {
		t.Errorf("%d services are explained", n)
	}
}

func TestExplainCallsOnlyDrainsDrained(t *testing.T) {
	down := []api.Reason{{Source: "check", Text: "is down"}}
	for _, c := range []struct {
		name   string
		server api.Server
		want   string
	}{
		{"failed", api.Server{State: admin.Drained, Reasons: down}, "is out"},
		{"failed with connections", api.Server{State: admin.Draining, Reasons: down}, "is out"},
		{"failed during a drain", api.Server{State: admin.Drained, Reasons: down, Drain: new(api.Drain)}, "is drained"},
		{"kept by panic mode", api.Server{State: admin.In, Reasons: down}, "is in"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := Explain([]api.Service{{Servers: []api.Server{c.server}}}, output.Paint{}, time.Now()); !strings.Contains(got, c.want+":") {
				t.Errorf("%q is missing in\n%s", c.want, got)
			}
		})
	}
}
