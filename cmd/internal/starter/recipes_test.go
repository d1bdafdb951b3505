package starter

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/filetest"
)

var pair = []Node{{"d1", netip.MustParseAddr("10.0.0.5")}, {"d2", netip.MustParseAddr("10.0.0.6")}}

func TestRecipesMatchTheManual(t *testing.T) {
	page, compared := filetest.Read(t, "../../../docs/recipes.md"), make(map[string]bool)
	for _, r := range recipes {
		for _, port := range r.ports {
			c := Cluster{VIPs: []netip.Addr{netip.MustParseAddr("10.0.0.100")}, Servers: pair, Port: port}
			c.Pool, _, _ = strings.Cut(r.section, "-")
			_, services, _ := strings.Cut(c.site(), "services:")
			if !compared[r.section] && !strings.Contains(page, services+"```") {
				t.Errorf("the manual lacks this recipe:%s", services)
			}
			compared[r.section] = true
			c.Pool, c.VIPs = "", append(c.VIPs, netip.MustParseAddr("2001:db8::1"))
			f, err := spec.ParseSpec("", []byte(c.site()))
			if err != nil {
				t.Fatal(err)
			}
			if s := f.Spec.Services[0]; len(f.Warnings) > 0 || s.Name != "web" || s.Pool != "web" {
				t.Errorf("port %d: service %s, pool %s, warnings %v", port, s.Name, s.Pool, f.Warnings)
			}
		}
	}
}

func TestPairWithOneServer(t *testing.T) {
	for _, tc := range []struct {
		servers         string
		refused, warned bool
	}{
		{"[10.0.0.5]", true, true},
		{"[10.0.1.5]", false, true},
		{"[10.0.0.5], health: {sorry_server: 10.0.0.6}", false, true},
		{"[10.0.0.5, 10.0.0.6]", false, false},
	} {
		const text = "{vips: [10.0.0.100], services: [{address: 10.0.0.100, port: 3306, checks: tcp, real_servers: %s}]}"
		m, err := ParseImport("site.yaml", fmt.Appendf(nil, text, tc.servers))
		if err != nil {
			t.Fatal(err)
		}
		c := &Cluster{Directors: pair, Priority: true, Interface: "eth0", Import: m}
		warned := strings.Contains(fmt.Sprint(m.Warnings(c)), "drover init --floating --port 3306")
		if err := c.Validate(); (err != nil) != tc.refused || warned != tc.warned {
			t.Errorf("%s: warned %v, error %v", tc.servers, warned, err)
		}
	}
}
