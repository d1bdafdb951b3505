package director

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
)

// The last director that could serve VIPs enters maintenance only if forced, even if all directors are asked at the same moment.
func TestLastDirectorRejectsMaintenance(t *testing.T) {
	withPeer(t, func(t *testing.T, d *Director, announce func(gossip.Director), leave func()) {
		f, err := spec.Parse("director.yaml", []byte("director: {interface: eth0}\nvips: [198.51.100.10]\nservices: []\n"))
		if err != nil {
			t.Fatal(err)
		}
		useFile(t, d.Cluster, f)
		d.buildOperations() // with the new store
		d.Eligibility.update()
		enter := func(want string) {
			t.Helper()
			err := d.Maintenance.Enter(t.Context())
			if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), "drover maintenance --force on") {
				t.Errorf("%v, want %s", err, want)
			}
			if d.Eligibility.Maintenance() || why(t, d) != "" {
				t.Errorf("not eligible: %q", why(t, d))
			}
		}
		announce(gossip.Director{Ineligible: inMaintenance("default")})
		enter("no other director could take group default: d2 (maintenance)")
		announce(gossip.Director{}) // it enters maintenance at the same moment, and does not take the group
		enter("no other director has taken group default within")
		leave()
		enter("no other director can take group default")
		d.Maintenance.Set(true)
		if err := d.Maintenance.Enter(t.Context()); err != nil || why(t, d) != "maintenance" {
			t.Errorf("forced: %v, %q", err, why(t, d))
		}
	})
}

// A director that has left a group to another one is eligible again as soon as the other one fails.
func TestReadmitWithoutPeer(t *testing.T) {
	withPeer(t, func(t *testing.T, d *Director, announce func(gossip.Director), leave func()) {
		announce(gossip.Director{})
		d.Eligibility.exclude(t.Context(), "default", "no room")
		if d.Eligibility.readmit(d.Standings.successor); why(t, d) != "no room" {
			t.Errorf("while the other director is alive: %q", why(t, d))
		}
		leave()
		begin := time.Now()
		for why(t, d) != "" && time.Since(begin) < excludeDuration {
			time.Sleep(100 * time.Millisecond)
			d.Eligibility.readmit(d.Standings.successor)
		}
		if took := time.Since(begin); took > excludeDuration/2 {
			t.Errorf("eligible again after %s", took)
		}
	})
}
