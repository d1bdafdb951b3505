package spec

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/ipvs"
)

// parseServices parses a specification with the given services, and verifies that formatting preserves it.
func parseServices(t *testing.T, services string) (*Spec, error) {
	t.Helper()
	f, err := ParseSpec("test", []byte("vips: [192.0.2.10, '2001:db8::10']\nservices: ["+services+"]"))
	if err != nil {
		return nil, err
	}
	again, err := ParseSpec("again", f.Spec.Format())
	if err != nil || !again.Spec.Equal(&f.Spec) {
		t.Fatalf("formatting changes the specification: %v\n%s", err, f.Spec.Format())
	}
	return &f.Spec, nil
}

func TestSeveralPorts(t *testing.T) {
	for ports, want := range map[string]string{
		"[443, 80]":                       "TCP 192.0.2.10:80,443",
		"50000-50100":                     "TCP 192.0.2.10:50000-50100",
		"[50000-50100, 21], fwmark: 9":    "TCP 192.0.2.10:21,50000-50100",
		"[53, 853], protocol: udp":        "UDP 192.0.2.10:53,853",
		"[80]":                            "TCP 192.0.2.10:80",
		"80-80":                           "TCP 192.0.2.10:80",
		"[]":                              "is required",
		"[80, 0]":                         `"0" is not a port between 1 and 65535`,
		"90-80":                           "ascending range",
		"[80, 70-90]":                     "70-90 overlaps 80",
		"[80, 70000]":                     "not a port between",
		"80, fwmark: 9":                   "cannot be combined with address",
		"[80, 81], one_packet: true":      "needs protocol udp",
		"[80, 81], checks: [http, dns]":   "TCP 192.0.2.10:80,81",
		"[80, 81], pool: web, checks: []": "TCP 192.0.2.10:80,81",
	} {
		s, err := parseServices(t, "{address: 192.0.2.10, real_servers: [10.0.0.1], port: "+ports+"}")
		switch {
		case err != nil && !strings.Contains(err.Error(), want):
			t.Errorf("%s: got %v, want %s", ports, err, want)
		case err == nil && (s.Services[0].Endpoint() != want || s.Services[0].Name != want):
			t.Errorf("%s: got %s, want %s", ports, s.Services[0].Endpoint(), want)
		}
	}
}

func TestMarkOfSeveralPorts(t *testing.T) {
	const web = "{address: 192.0.2.10, real_servers: [], port: "
	mark := func(services string) uint32 {
		s, err := parseServices(t, services)
		if err != nil {
			t.Fatal(err)
		}
		return s.Services[0].FWMark
	}
	// Directors of different versions must agree on it.
	for _, rest := range []string{"[80, 443]}", "[8080, 443, 80], name: renamed}", "[80, 443]}, " + web + "[25, 587]}"} {
		if got := mark(web + rest); got != 4990 {
			t.Errorf("%s: mark %d", rest, got)
		}
	}
	if got := mark(web + "[80, 443]}, {fwmark: 4990, real_servers: []}"); got != 4990+1 {
		t.Errorf("a mark that the user has taken became %d", got)
	}
	if _, err := parseServices(t, web+"1-100}, "+web+"80}"); err == nil || !strings.Contains(err.Error(), "80 of 192.0.2.10 already belongs") {
		t.Errorf("a port of two services: %v", err)
	}
	const ownPort = "{address: 192.0.2.10, port: [1, 2], forwarding: masquerade, real_servers: [{address: 10.0.0.1, port: 80}]}"
	if _, err := parseServices(t, ownPort); err == nil {
		t.Error("a real server of several ports has its own port")
	}
}

func TestPoolWithTunnel(t *testing.T) {
	s, err := parseServices(t, `{address: 192.0.2.10, port: [80, 443], pool: web, forwarding: tunnel, tunnel: {type: gue, port: 6080},
		real_servers: [{address: 10.0.0.9, tunnel: ipip}]}, {address: '2001:db8::10', port: 80, pool: web, checks: tcp,
		real_servers: [{address: 'fd00::9', forwarding: masquerade}]}`)
	if err != nil {
		t.Fatal(err)
	}
	ip := netip.MustParseAddr
	vips := s.Pools()["web"]
	full := s.WithMembers([]Member{
		{Name: "dual", Pool: "web", Address: ip("10.0.0.1"), VIPs: vips},
		{Name: "dual", Pool: "web", Address: ip("fd00::1"), VIPs: vips},
		{Name: "six", Pool: "web", Address: ip("fd00::3"), VIPs: vips},
	})
	var got []string
	for _, svc := range full.Services {
		for _, d := range svc.RealServers[1:] {
			got = append(got, d.Addr.String())
			if tunnel := d.Forward == ipvs.Tunnel && d.TunnelPort == 6080; tunnel != svc.Tunnel.On {
				t.Errorf("%s: %+v", svc.Name, d)
			}
		}
		got = append(got, string(svc.Checks[len(svc.Checks)-1].Kind))
	}
	if want := "10.0.0.1 fd00::3 tunnel fd00::1 fd00::3 tcp"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
	if !strings.Contains(full.Services[0].MixedFamilies(), "six is IPv6") || full.Services[1].MixedFamilies() != "" {
		t.Errorf("warnings: %q, %q", full.Services[0].MixedFamilies(), full.Services[1].MixedFamilies())
	}
}

func TestChecksWithSteps(t *testing.T) {
	for check, want := range map[string]string{
		`type: tcp, steps: [{send: "it's\\\\ \xff\r\n", expect: "a'b\\'\n"}, {expect: ü}]`: "",
		`type: udp, require_reply: false`:          "",
		`type: dns, protocol: udp`:                 "",
		`type: tcp, send: 'a\q'`:                   `\q is not one of the escapes`,
		`type: tcp, send: 'a\'`:                    "is not one of the escapes",
		`type: tcp, expect: '('`:                   "not a regular expression",
		`type: tcp, steps: [{}]`:                   "each step needs",
		`type: tcp, steps: []`:                     "between 1 and 16",
		`type: tcp, send: a, steps: [{send: b}]`:   "cannot be combined",
		`type: udp, steps: [{send: a}, {send: b}]`: "must be one step",
		`type: http, steps: [{send: a}]`:           "only for checks of type tcp, tls, udp",
		`type: http, path: /health`:                "write uri: /health",
	} {
		_, err := parseServices(t, "{address: 192.0.2.10, port: 80, real_servers: [], checks: [{"+check+"}]}")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", check, err, want)
		}
	}
}
