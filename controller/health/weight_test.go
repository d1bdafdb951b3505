package health

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Everything that affects the weight of a real server, individually and in combination.
func TestWeight(t *testing.T) {
	out, whole := -1, Portion{Steps: rampSteps, Scale: 1}
	up := func(p Portion, configured uint32) Verdict {
		return Verdict{State: Up, Portion: p, Weight: p.Of(configured)}
	}
	for _, tc := range []struct {
		name  string
		facts Facts // Server and Service have the values below unless they are set
		want  int   // -1: not in the table
	}{
		{"configured", Facts{}, 4},
		{"drained", Facts{Server: &spec.RealServer{Destination: ipvs.Destination{Weight: 4}, Drain: spec.Drain{On: true}}}, 0},
		{"drained to the end", Facts{Server: &spec.RealServer{Destination: ipvs.Destination{Weight: 4}, Drain: spec.Drain{On: true}}, Released: true}, out},
		{"up", Facts{Checked: true, Verdict: up(whole, 4)}, 4},
		{"up with the weight of its check", Facts{Checked: true, Verdict: up(Portion{Given: true, Weight: 9, Steps: rampSteps, Scale: 1}, 4)}, 9},
		{"slow start", Facts{Checked: true, Verdict: up(Portion{Steps: 3, Scale: rampSteps}, 4)}, 12},
		{"a high load", Facts{Checked: true, Verdict: up(Portion{Factor: 0.5, Steps: rampSteps, Scale: 1}, 4)}, 2},
		{"a high load leaves some", Facts{Checked: true, Verdict: up(Portion{Factor: 0.01, Steps: rampSteps, Scale: 1}, 4)}, 1},
		{"up and drained", Facts{Server: &spec.RealServer{Destination: ipvs.Destination{Weight: 4}, Drain: spec.Drain{On: true}}, Checked: true, Verdict: up(whole, 4)}, 0},
		{"down", Facts{Checked: true, Verdict: Verdict{State: Down, Weight: 4}}, out},
		{"down with on_fail", Facts{Service: &spec.Service{Health: spec.Health{OnFail: spec.WeightZero}}, Checked: true, Verdict: Verdict{State: Down, Weight: 4}}, 0},
		{"down with on_fail, and nothing ends a connection of UDP", Facts{Service: &spec.Service{Service: ipvs.Service{Key: ipvs.Key{Protocol: ipvs.UDP}}, Health: spec.Health{OnFail: spec.WeightZero}}, Checked: true, Verdict: Verdict{State: Down, Weight: 4}}, out},
		{"down in panic", Facts{Checked: true, Verdict: Verdict{State: Down, Kept: true, Weight: 4}}, 4},
		{"unknown", Facts{Checked: true}, 4},
		{"unknown, not in the kernel", Facts{Checked: true, Listed: true}, out},
		{"unknown, without weight in the kernel", Facts{Checked: true, Listed: true, InKernel: &ipvs.Destination{}}, 0},
		{"unknown, in the kernel", Facts{Checked: true, Listed: true, InKernel: &ipvs.Destination{Weight: 1}}, 4},
		{"sorry server", Facts{Sorry: true, Checked: true, Verdict: up(whole, 4)}, 0},
		{"sorry server, and a scheduler that chooses weight 0", Facts{Service: &spec.Service{Service: ipvs.Service{Scheduler: "sh"}}, Sorry: true, Checked: true, Verdict: up(whole, 4)}, out},
	} {
		f := tc.facts
		if f.Server == nil {
			f.Server = &spec.RealServer{Destination: ipvs.Destination{Weight: 4}}
		}
		if f.Service == nil {
			f.Service = &spec.Service{Service: ipvs.Service{Scheduler: "wlc"}}
		}
		weight, in := f.Weight()
		got := int(weight)
		if !in {
			got = out
		}
		if got != tc.want {
			t.Errorf("%s: %d, want %d", tc.name, got, tc.want)
		}
	}
}
