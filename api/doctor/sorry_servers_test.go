package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestReadSorryServers(t *testing.T) {
	for _, tt := range []struct {
		name, code, severity string
		want                 int
	}{
		{"it could not serve", "sorry_server", "degraded", 1},
		{"it cannot be verified", "sorry_server", "notice", 0},
		{"another problem", "server_down", "degraded", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := goodDirector()
			f.daemon(Director).PID = 1
			f.Director = must(spec.Parse("director.yaml", []byte(`director: {interface: eth0}
vips: [10.0.0.100]
services: [{address: 10.0.0.100, port: 80, checks: tcp, health: {sorry_server: 10.0.0.99}, real_servers: [10.0.0.11]}]`)))
			ask := func(_ context.Context, _, _ string, out any) error {
				return json.Unmarshal(fmt.Appendf(nil, `{"problems": [{"code": %q, "severity": %q}]}`, tt.code, tt.severity), out)
			}
			must(readSorryServers(f, ask)(t.Context()))(f)
			if got := unusableSorryServers(f); len(got) != tt.want {
				t.Errorf("got %v, want %d findings", got, tt.want)
			}
		})
	}
}
