package initfiles

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

var pair = []Node{{"d1", netip.MustParseAddr("10.0.0.5")}, {"d2", netip.MustParseAddr("10.0.0.6")}}

func TestRecipesMatchTheManual(t *testing.T) {
	page, compared := filetest.Read(t, "../../docs/recipes.md"), make(map[string]bool)
	var sections []string // each has its own VIP
	for _, r := range recipes {
		sections = slices.Compact(append(sections, r.section))
		for _, port := range r.ports {
			vip := netip.AddrFrom4([4]byte{10, 0, 0, byte(101 + slices.Index(sections, r.section))})
			c := Cluster{VIPs: []netip.Addr{vip}, Servers: pair, Port: port}
			if c.isDatabase() || port == redisPort {
				c.Writes = WritesAll
			}
			if r.onlyUDP {
				c.Protocol = UDP
			}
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

func TestProtocols(t *testing.T) {
	for _, tc := range []struct {
		port           uint16
		protocol, want string
	}{
		{80, "", "TCP"}, {443, "", "TCP"}, {443, UDP, "UDP"}, {4000, UDP, "UDP"}, {22, UDP, "UDP"},
		{53, "", "TCP UDP"}, {53, TCP, "TCP"}, {53, UDP, "UDP"},
		{5060, "", "TCP UDP"}, {1194, "", "UDP"}, {1194, TCP, "TCP"}, {51820, "", "UDP"},
	} {
		c := Cluster{VIPs: []netip.Addr{netip.MustParseAddr("10.0.0.100")}, Servers: pair, Port: tc.port, Protocol: tc.protocol}
		f, err := spec.ParseSpec("", []byte(c.site()))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range f.Spec.Services {
			got = append(got, s.Protocol.String())
		}
		if strings.Join(got, " ") != tc.want || len(f.Warnings) > 0 {
			t.Errorf("%v: got %v, and the warnings %v", tc, got, f.Warnings)
		}
	}
}

func TestShortcutOnlyForNewTCPSites(t *testing.T) {
	for _, tc := range []struct {
		c    Cluster
		want bool
	}{
		{Cluster{Port: 80}, true}, {Cluster{Port: 5432}, true}, {Cluster{Port: 53, Protocol: TCP}, true},
		{Cluster{Port: 53}, false}, {Cluster{Port: 80, Protocol: UDP}, false}, {Cluster{Port: 80, Floating: true}, false},
		{Cluster{Port: 80, Import: &Import{}}, false},
	} {
		if got := tc.c.usesShortcut(); got != tc.want {
			t.Errorf("%+v: got %v", tc.c, got)
		}
	}
	c := Cluster{Port: 80, Interface: "eth0", Directors: pair}
	if text := c.directorText(0); !strings.Contains(text, "\ndirector: {interface: eth0, shortcut: true}\n") {
		t.Errorf("got:\n%s", text)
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

func TestImportWithNATNamesTheGateway(t *testing.T) {
	for forwarding, want := range map[string]bool{"masquerade": true, "direct": false} {
		const text = "{vips: [10.0.0.100], services: [{address: 10.0.0.100, port: 80, forwarding: %s, real_servers: [10.0.1.5]}]}"
		m, err := ParseImport("site.yaml", fmt.Appendf(nil, text, forwarding))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(m.Warnings(&Cluster{Directors: pair, Import: m})); strings.Contains(got, "gateway: true") != want {
			t.Errorf("%s: got %s", forwarding, got)
		}
	}
}
