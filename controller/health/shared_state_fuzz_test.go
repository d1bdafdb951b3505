package health

import (
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

// The state from another director only yields verdicts for configured servers, within the limits of the kernel.
func FuzzSharedView(f *testing.F) {
	file, err := spec.ParseSpec("f", []byte("vips: []\nservices: [{address: 192.0.2.10, port: 80, checks: tcp, real_servers: [10.0.0.11]}]"))
	if err != nil {
		f.Fatal(err)
	}
	for _, server := range []string{`{"s":"up","g":70000,"f":-1}`, `{"s":"down","c":"up","t":-5,"r":"host gone: x","sp":true}`, `{"s":"x"}`} {
		f.Add([]byte(`{"cut":true,"services":{"TCP 192.0.2.10:80":{"10.0.0.11:80":` + server + `,"10.0.0.12:80":{"s":"up"}}}}`))
	}
	configured := file.Spec.Services[0].RealServers[0].DestKey
	f.Fuzz(func(t *testing.T, record []byte) {
		var shared healthcheck.Shared
		if json.Unmarshal(record, &shared) != nil {
			return
		}
		for _, service := range ViewOf(&shared, &file.Spec, time.Unix(1e9, 0)) {
			for key, v := range service.Servers {
				if key != configured || v.State == Unknown || v.Portion.Weight > math.MaxUint16 || v.Memory.Flaps < 0 {
					t.Errorf("%s has the verdict %+v", key, v)
				}
			}
		}
	})
}
