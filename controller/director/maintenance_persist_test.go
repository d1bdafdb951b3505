package director

import (
	"testing"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/notify"
)

func TestPersistentMaintenance(t *testing.T) {
	dir := t.TempDir()
	start := func() *Director {
		stored := readMaintenance(new(clusterconf.Options), dir, func(notify.Event) {})
		o := eligibilityWith(new(eventRecorder)).o
		o.Maintenance = stored.persists.Load()
		return &Director{Maintenance: &Maintenance{stored: stored}, Eligibility: newEligibility(o)}
	}
	for _, on := range []bool{true, false} {
		if err := start().Maintenance.Persist(on); err != nil {
			t.Fatal(err)
		}
		if d := start(); d.Maintenance.Persists() != on || (d.Eligibility.why("primary") == "maintenance") != on {
			t.Errorf("after storing %t: persists=%t, %q", on, d.Maintenance.Persists(), d.Eligibility.why("primary"))
		}
	}
}
