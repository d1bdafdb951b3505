package spec

import (
	"fmt"
	"testing"
)

func TestMissingPrefixes(t *testing.T) {
	for vips, want := range map[string]string{
		"10.0.0.100/24, 10.0.0.108":                           "[10.0.0.108/24]",
		"10.0.0.100/24, 10.0.0.108/24":                        "[]",
		"10.0.0.100, 10.0.0.108":                              "[]",
		"10.0.1.100/24, 10.0.0.108":                           "[]",
		"10.0.0.108/24, 10.0.0.109":                           "[]", // a floating address
		"10.0.0.100/24, {address: 10.0.0.108, announce: bgp}": "[]",
	} {
		f, err := ParseSpec("", fmt.Appendf(nil, "{vips: [%s], services: [{address: 10.0.0.108, port: 80, pool: a, scheduler: mh}]}", vips))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(f.Spec.MissingPrefixes()); got != want {
			t.Errorf("%s: got %s", vips, got)
		}
	}
}
