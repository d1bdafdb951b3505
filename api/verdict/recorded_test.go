package verdict

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// The browser tests of the web page show recorded responses of directors. Their verdicts are kept next to them.
func TestRecordedSites(t *testing.T) {
	const dir = "../web/testdata"
	for name, want := range map[string]string{
		"calm": admin.Healthy, "alone": admin.Healthy, "empty": admin.Degraded, "routers": admin.Degraded,
		"takeover": admin.Critical, "down": admin.Critical, "pool-down": admin.Critical,
	} {
		var parts struct {
			Cluster  *api.Cluster
			Status   *directorstatus.Status
			Services *api.Services
		}
		if err := json.Unmarshal([]byte(filetest.Read(t, filepath.Join(dir, name+".json"))), &parts); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, s := range parts.Services.Services {
			for _, d := range s.Servers {
				if want := api.ConditionOf(&d); d.Condition != want {
					t.Errorf("%s: %s of %s has the condition %q, want %s", name, d.Name, s.Name, d.Condition, want)
				}
			}
		}
		v := Of(&Site{Cluster: parts.Cluster, Local: parts.Status, Services: parts.Services, Now: parts.Services.When})
		if v.State != want {
			t.Errorf("%s: %s, want %s", name, Text(&v), want)
		}
		text, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, name+".verdict.json")
		if *golden.Update {
			filetest.Write(t, path, string(text)+"\n")
		}
		if old, _ := os.ReadFile(path); string(old) != string(text)+"\n" {
			t.Errorf("%s is outdated (-update rewrites it): %s", path, text)
		}
	}
}
