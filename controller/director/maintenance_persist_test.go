package director

import (
	"log/slog"
	"testing"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

func TestPersistentMaintenance(t *testing.T) {
	dir := t.TempDir()
	start := func() *Director {
		d := &Director{Settings: new(clusterconf.Options), log: slog.New(slog.DiscardHandler), events: func(Event) {}}
		d.maintenance = readMaintenance(d.Settings, dir, d.events)
		o := eligibilityWith(new(eventRecorder)).o
		o.Maintenance = d.MaintenancePersists()
		d.Eligibility = newEligibility(o)
		return d
	}
	for _, on := range []bool{true, false} {
		if err := start().PersistMaintenance(on); err != nil {
			t.Fatal(err)
		}
		if d := start(); d.MaintenancePersists() != on || (d.Eligibility.why("primary") == "maintenance") != on {
			t.Errorf("after storing %t: persists=%t, %q", on, d.MaintenancePersists(), d.Eligibility.why("primary"))
		}
	}
}
