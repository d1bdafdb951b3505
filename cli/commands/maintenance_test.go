package commands

import (
	"slices"
	"strings"
	"testing"
)

func TestPersistentMaintenance(t *testing.T) {
	d := newDirector(t, 200, `{"on":true,"persist":true}`)
	status, _, errs := drover(t.Context(), "", "maintenance", "on", "--persist", "--director", d.url)
	if want := `POST /v1/maintenance {"on":true,"persist":true}`; status != 0 || !slices.Contains(d.asked, want) {
		t.Errorf("got status %d, %q and the requests %q, want %s", status, errs, d.asked, want)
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
