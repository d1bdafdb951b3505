package spec

import (
	"slices"
	"testing"
)

func TestFloatingVIPs(t *testing.T) {
	const (
		web  = "{address: 192.0.2.1, port: 80, real_servers: [10.0.0.1]}"
		mark = "{fwmark: 7, family: ipv4, real_servers: [10.0.0.1]}"
	)
	for _, tc := range []struct {
		name, vips, services string
		want                 []string
	}{
		{"no service", "192.0.2.1, 192.0.2.2", "", []string{"192.0.2.1", "192.0.2.2"}},
		{"an anycast VIP", "{address: 192.0.2.1, announce: bgp}, 192.0.2.2", "", []string{"192.0.2.2"}},
		{"a service", "192.0.2.1, 192.0.2.2", web, []string{"192.0.2.2"}},
		{"a mark in one family", `192.0.2.1, "2001:db8::1"`, mark, []string{"2001:db8::1"}},
	} {
		f, err := ParseSpec(tc.name, []byte("{vips: ["+tc.vips+"], services: ["+tc.services+"]}"))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for v := range f.Spec.FloatingVIPs() {
			got = append(got, v.Prefix.Addr().String())
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
		for range f.Spec.FloatingVIPs() {
			break // the runtime panics if the iterator continues
		}
	}
}
