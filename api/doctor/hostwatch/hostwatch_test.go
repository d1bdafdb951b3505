package hostwatch

import (
	"testing"

	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/internal/problem"
)

func TestSeverity(t *testing.T) {
	for _, tt := range []struct {
		name   string
		outage doctor.Outage
		routed bool
		want   problem.Severity
	}{
		{"rp_filter with local clients", doctor.Outage{Routed: true}, false, problem.Notice},
		{"rp_filter with routed clients", doctor.Outage{Routed: true}, true, problem.Degraded},
		{"a VIP outside its subnet", doctor.Outage{Finding: doctor.Finding{ID: doctor.VIPSubnet}}, false, problem.Degraded},
		{"a rule for some clients", doctor.Outage{}, false, problem.Degraded},
		{"a rule for all clients", doctor.Outage{Certain: true}, false, problem.CriticalIfActive},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := problemOf("lb1", &tt.outage, tt.routed); got.Severity != tt.want {
				t.Errorf("got %+v, want %s", got, tt.want)
			}
		})
	}
}
