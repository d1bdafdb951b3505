package apiserver

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

func TestOutageHasReason(t *testing.T) {
	f, err := spec.ParseSpec("test", []byte("vips: []\nservices: [{address: 10.0.0.100, port: 80, checks: tcp, real_servers: [10.0.0.11]}]"))
	if err != nil {
		t.Fatal(err)
	}
	svc := &f.Spec.Services[0]
	for _, tt := range []struct{ name, reason, want string }{
		{"the last probe failed", "timeout", "10.0.0.11: timeout"},
		{"the last probe passed", "", "10.0.0.11: it is not up again yet"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			verdicts := map[ipvs.DestKey]health.Verdict{svc.RealServers[0].DestKey: {State: health.Down, Reason: tt.reason}}
			got := outageOf(svc, &health.Service{Servers: verdicts})
			if got.Code != admin.OutageFailing || got.Text != tt.want {
				t.Errorf("got %+v, want the text %q", got, tt.want)
			}
		})
	}
}
