package commands

import (
	"strings"
	"testing"
)

func TestPersistentMaintenance(t *testing.T) {
	for _, tt := range []struct {
		name, response string
		status         int
	}{
		{"it is stored", `{"on":true,"persist":true}`, 0},
		{"an earlier version ignores it", `{"on":true}`, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newDirector(t, 200, tt.response)
			status, _, errs := drover(t.Context(), "", "maintenance", "on", "--persist", "--director", d.url)
			if status != tt.status || strings.Contains(errs, "ends at the next restart") != (status != 0) {
				t.Errorf("got status %d and %q, want status %d", status, errs, tt.status)
			}
		})
	}
}

func TestRestartWarnsThatMaintenanceEnds(t *testing.T) {
	for _, tt := range []struct {
		name, fields string
		warns        bool
	}{
		{"no maintenance", `"maintenance":false`, false},
		{"maintenance", `"maintenance":true`, true},
		{"persistent maintenance", `"maintenance":true,"maintenance_persists":true`, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			units(t, "drover-director")
			d := newDirector(t, 200, `{"node":"d1","groups":[{"name":"default","active":"d2"}],`+tt.fields+`}`)
			status, _, errs := drover(t.Context(), "", "restart", "--director", d.url, "director")
			if status != 0 || strings.Contains(errs, "ends the maintenance of d1") != tt.warns {
				t.Errorf("got status %d and %q", status, errs)
			}
		})
	}
}
