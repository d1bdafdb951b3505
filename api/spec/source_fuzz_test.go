package spec

import (
	"net/netip"
	"slices"
	"testing"
)

// A source stays within its addresses, and has none of the keys that affect a director or other services.
func FuzzParseSource(f *testing.F) {
	for _, keys := range []string{
		"port: 80, checks: http, real_servers: [10.0.0.11]", "port: [80, 443], real_servers: []", "port: 80, pool: web",
		"port: 80, checks: {type: script, command: [/bin/true]}, real_servers: []", "port: 80, min_servers: 1, real_servers: []",
	} {
		f.Add("vips: [192.0.2.130]\nservices: [{address: 192.0.2.130, " + keys + "}]")
	}
	f.Add("vips: [192.0.2.10]\nservices: []")
	within := netip.MustParsePrefix("192.0.2.128/26")
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > 1<<13 {
			return
		}
		file, err := ParseSource("f", []byte(text), &Source{Name: "s", Addresses: []netip.Prefix{within}})
		if err != nil {
			return
		}
		for _, v := range file.Spec.VIPs {
			if !within.Contains(v.Prefix.Addr()) || !v.Prefix.IsSingleIP() || v.Interface != "" {
				t.Errorf("accepted the VIP %+v", v)
			}
		}
		for _, s := range file.Spec.Services {
			script := slices.ContainsFunc(s.Checks, func(c Check) bool { return c.Kind == "script" })
			if !within.Contains(s.VIP()) || s.Pool != "" || s.MinServers != 0 || s.Ports != (Ports{}) || script {
				t.Errorf("accepted the service %+v", s)
			}
		}
	})
}

func FuzzPortRange(f *testing.F) {
	for _, seed := range []string{"80", "50000-50100", " 1 - 65535 ", "0", "9-8", "1-2-3", "65536"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, ok := parsePortRange(text)
		if again, _ := parsePortRange(r.String()); ok && (again != r || r.First == 0 || r.First > r.Last) {
			t.Errorf("%q gives %s, and then %s", text, r, again)
		}
	})
}
