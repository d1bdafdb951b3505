package sysctls

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestInterfacesThatAcceptRepliesToChecks(t *testing.T) {
	for _, tc := range []struct{ name, service, want string }{
		{"direct routing", "checks: http, real_servers: [10.0.0.11]", "[eth0]"},
		{"tunnel", "checks: http, forwarding: tunnel, real_servers: [10.0.1.11]", "[all eth0]"},
		{"one server behind a tunnel", "checks: http, real_servers: [10.0.0.11, {address: 10.0.1.11, forwarding: tunnel}]", "[all eth0]"},
		{"tunnel without checks", "forwarding: tunnel, real_servers: [10.0.1.11]", "[]"},
		{"next to a checked service", "checks: http, real_servers: [10.0.0.11]}, " +
			"{address: 10.0.0.100, port: 81, forwarding: tunnel, real_servers: [10.0.1.11]", "[eth0]"},
	} {
		f, err := spec.Parse("director.yaml", []byte("director: {interface: eth0}\nvips: [10.0.0.100]\n"+
			"services: [{address: 10.0.0.100, port: 80, "+tc.service+"}]"))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(AcceptLocalInterfaces(f)); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}
